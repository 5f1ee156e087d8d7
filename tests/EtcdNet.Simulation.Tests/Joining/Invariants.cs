using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.Simulation.Tests.Replicas;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>Everything that the members of one history have committed.</summary>
internal sealed class History(ulong id)
{
    public ulong Id => id;

    public List<Entry> Log { get; } = [];

    public Data Data { get; set; } = Data.Empty;

    /// <summary>The data directory of each member ID that has been admitted or is a participant.</summary>
    public Dictionary<ulong, ulong> Instances { get; } = [];

    /// <summary>The histories that must not also become clusters.</summary>
    public List<History> Rivals { get; } = [];

    /// <summary>Whether a leader has committed an entry.</summary>
    public bool IsCluster => Log[^1].Term > 1;
}

/// <summary>Checks safety at every step. docs/internals/testing.md lists the invariants and assumptions.</summary>
internal sealed class Invariants(Cluster cluster)
{
    private readonly Dictionary<ulong, History> _histories = [];
    private readonly HashSet<ulong> _lostInstances = [];
    private readonly HashSet<ulong> _renewedInstances = [];

    /// <summary>The histories of which a wanted pod has data.</summary>
    public History[] Mounted =>
        [.. _histories.Values.Where(history => cluster.WantedAndReplicas.Any(pod => Has(pod, history)))];

    // A stale name can lead to an old process, which then responds in place of the pod.
    private bool HasOldProcesses => cluster.OldProcesses.Count > 0;

    public static void Check(bool holds, string violation)
    {
        if (!holds)
            throw new HistoryViolationException(violation);
    }

    /// <summary>Whether the faults have spared the volumes of a majority of the current voters.</summary>
    public bool IsIntact(History history) => HasMajority(history, history.Data);

    public bool HasMajority(History history, Data data, params ulong[] without) =>
        data.Voters.Count(id => !without.Contains(id) && Survives(history, id)) > data.Voters.Length / 2;

    /// <summary>Returns the participants that gave up on a replaced proposer, and so can never enter.</summary>
    public ulong[] Renewed(History history) =>
        [.. history.Instances.Where(one => _renewedInstances.Contains(one.Value)).Select(static one => one.Key)];

    /// <summary>Whether a history would not be intact without the pod's volume.</summary>
    public bool IsNeeded(Pod pod) => pod.Disk is { } disk && _histories.Values.Any(
        history => IsIntact(history) && !HasMajority(history, history.Data, without: disk.Identity.MemberId));

    public void OnLost(Disk? disk) => _lostInstances.Add(disk?.Volume.Record?.Instance ?? 0);

    public void OnRenewed(Process process, HistoryRecord old)
    {
        cluster.Note(Event.RenewedInstance, process);
        _renewedInstances.Add(old.Instance);
    }

    public void OnStored(RaftMember member, HistoryRecord record)
    {
        if (!member.Process.IsNewest)
            _lostInstances.Add(record.Instance);
        if (!record.IsAdmitted)
            return;
        Check(record.HistoryId != 0, $"{member.Process} was admitted without a history");
        if (!_histories.TryGetValue(record.HistoryId, out History? history))
        {
            _histories[record.HistoryId] = history = Begin(member, record);
            cluster.Founded?.Invoke(member.Process);
        }
        history.Instances.TryAdd(record.MemberId, record.Instance);
        Check(history.Instances[record.MemberId] == record.Instance, $"{member.Process} reuses a member ID");
    }

    /// <summary>An entry counts as acknowledged as soon as any member has applied it.</summary>
    public void OnApplied(RaftMember member, Entry entry)
    {
        History history = _histories[member.HistoryId];
        if (entry.Index <= (ulong)history.Log.Count)
        {
            Entry known = history.Log[(int)entry.Index - 1];
            Check(
                known.Term == entry.Term && known.Data.Span.SequenceEqual(entry.Data.Span),
                "an acknowledged write was lost");
            return;
        }
        if (entry.Type != EntryType.Normal)
            cluster.Log($"{member.Process} commits {Describe(member.Data)}");
        if (entry.Type != EntryType.Normal && member.Data.Voters.Length > history.Data.Voters.Length)
            cluster.Note(Event.Promotion);
        if (member.Data.Writes.Count > history.Data.Writes.Count)
            cluster.Note(Event.Write);
        Check(!history.Rivals.Exists(static rival => rival.IsCluster), "a second cluster formed beside an intact one");
        if (entry.Type != EntryType.Normal)
            CheckReplicas(history.Data, member.Data);
        history.Log.Add(entry);
        history.Data = member.Data;
    }

    public void OnEviction(RaftMember leader, Member old) => Check(
        old.IsLearner || !Survives(_histories[leader.HistoryId], old.Id)
            || Renewed(_histories[leader.HistoryId]).Contains(old.Id)
            || cluster.OldProcesses.Exists(process => process.Pod.Url == old.PeerUrls[0]),
        $"{leader.Process} removes the voter {old.PeerUrls[0]}, which has its volume");

    public void OnSetAside(Process process, HistoryRecord record)
    {
        cluster.Note(record.IsAdmitted ? Event.RemovedDataSetAside : Event.UnusedDataSetAside, process);
        Check(
            !record.IsAdmitted || _histories[record.HistoryId].Data.Removed.Contains(record.MemberId),
            $"{process} sets aside the data of a current member");
    }

    public static string Describe(Data data) => string.Join(' ', data.Members.Select(
        static one => $"{one.PeerUrls[0]}={one.Id >> 48:x}{(one.IsLearner ? "(learner)" : "")}"));

    private static bool Has(Pod pod, History history) => pod.Disk?.Volume.Record?.HistoryId == history.Id;

    private void CheckReplicas(Data before, Data after)
    {
        Member[] replicas = Array.FindAll(after.Members, cluster.IsReplica);
        Check(Array.TrueForAll(replicas, static one => one.IsLearner), "a replica is promoted");
        Check(
            Array.TrueForAll(replicas, one => before.Find(one.Id) is not null)
                || after.Members.Count(static one => one.IsLearner) < cluster.LearnersMax,
            "a replica takes the last learner slot");
    }

    private bool Survives(History history, ulong member) =>
        history.Instances.TryGetValue(member, out ulong instance) && !_lostInstances.Contains(instance);

    private History Begin(RaftMember founder, HistoryRecord record)
    {
        var history = new History(record.HistoryId);
        history.Log.AddRange(founder.Volume.Entries);
        history.Data = history.Log.Aggregate(
            Data.Empty, static (data, entry) => data.Apply(entry.ReadSingleChange())!);
        foreach ((ulong member, ulong instance) in record.Instances)
            history.Instances[member] = instance;
        cluster.Note(Event.NewHistory, $"{founder.Process} begins {history.Id:x} with {Describe(history.Data)}");
        Pod[] listed = Array.FindAll(cluster.Pods, pod => history.Data.Find(pod.Url) is not null);
        Pod[] doubled = [.. cluster.OldProcesses.Where(static one => one.IsAlive).Select(static one => one.Pod)];
        foreach (History older in _histories.Values)
        {
            Check(
                HasOldProcesses || !listed.Any(pod => Has(pod, older)),
                "a second cluster began although a listed member has data");
            if (!IsIntact(older))
                continue;
            int voters = listed.Count(pod => older.Data.Find(pod.Url) is { IsLearner: false });
            if (2 * voters < older.Data.Voters.Length)
            {
                cluster.Note(Event.TooFewListed, $"{voters} of {Describe(older.Data)}");
            }
            else if (2 * listed.Count(pod => doubled.Contains(pod)) > listed.Length)
            {
                cluster.Note(Event.TooManyOldProcesses, founder.Process);
            }
            else
            {
                older.Rivals.Add(history);
                history.Rivals.Add(older);
            }
        }
        return history;
    }
}
