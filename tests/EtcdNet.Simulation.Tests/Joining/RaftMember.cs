using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.Simulation.Tests.Replicas;
using EtcdNet.StateMachine.Cluster;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;

namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>An opened member: its ticks, reads, membership changes and automatic promotion.</summary>
internal sealed class RaftMember : Replica
{
    private readonly Cluster _cluster;
    private readonly Dictionary<ulong, int> _healthySince = [];
    private readonly HashSet<ulong> _replicas = [];
    private readonly int _checkpointPercent;
    private (ulong Term, ulong Commit) _lastCheck;
    private (int Number, ulong Index) _read;

    public RaftMember(Process process, Disk disk) : base(
        disk.Identity, disk.Volume, process.Cluster.Random, process.Cluster.Snapshots,
        process.Cluster.Pick(200UL, 1UL << 20), process.Pod.IsReplica)
    {
        (Process, _cluster, Links) = (process, process.Cluster, new Links(this, process));
        Agreement.NeedsAllMembers = _cluster.Weakness != Weakness.SilenceMeansEmpty;
        _checkpointPercent = _cluster.Pick(0, 0, 5);
    }

    public Process Process { get; }

    public Links Links { get; }

    public bool IsRunning => Process.IsAlive && Process.Member == this;

    /// <summary>Whether the log has been replayed. Until then, the member list is old or empty.</summary>
    public bool IsReady { get; private set; }

    /// <summary>Whether the member has published itself in this run.</summary>
    public bool HasStarted { get; private set; }

    public bool WasVoter { get; private set; }

    public bool IsRemoved => Links.WasRejected || Data.Removed.Contains(Id);

    public bool IsLeader => IsRunning && Node.Role == RaftRole.Leader;

    protected override TimeSpan Now => TimeSpan.FromMilliseconds(_cluster.Clock.Now);

    public bool IsActive(Member member) => member.Id == Id || Links.IsConnected(member.Id);

    /// <summary>Whether a learner has responded as a replica while this member was the leader.</summary>
    public bool IsReplica(Member learner) => _replicas.Contains(learner.Id);

    public async Task RunAsync()
    {
        Agreement.Flush();
        await Process.DiskAsync("before replaying the log");
        Work();
        IsReady = true;
        for (int tick = 0; IsRunning; tick++)
        {
            Tick(tick);
            await Process.Delay(100);
        }
    }

    public Task<bool> ReadAsync()
    {
        _read = (_read.Number + 1, ulong.MaxValue);
        Node.ReadIndex(BitConverter.GetBytes(_read.Number));
        Work();
        return WaitAsync(() => Applied >= _read.Index);
    }

    /// <summary>Proposes a change as the leader of a term. One that times out may still take effect.</summary>
    public async Task<bool> ChangeAsync(ConfChange change, ulong term)
    {
        await Process.Delay(_cluster.Random.Next(20));
        if (!IsLeader || Node.Term != term)
            return false;
        Node.ProposeConfChange(change);
        Work();
        Process.MayCrash("after proposing a change");
        return await WaitAsync(() => change.Type == ConfChangeType.ConfChangeRemoveNode
            ? Data.Removed.Contains(change.NodeId)
            : Data.Find(change.NodeId)?.IsLearner == (change.Type == ConfChangeType.ConfChangeAddLearnerNode));
    }

    protected override void Send(Message message) => Links.Send(message);

    protected override void Check(bool holds, string violation) => Invariants.Check(holds, $"{Process}: {violation}");

    protected override bool Store(HistoryRecord record)
    {
        if (IsRunning && Volume.Record is { } old && old.Instance != record.Instance)
            _cluster.Invariants.OnRenewed(Process, old);
        base.Store(record);
        if (IsRunning)
            _cluster.Invariants.OnStored(this, record);
        Process.MayCrash("after storing its history");
        return true;
    }

    protected override void OnStored(Ready ready)
    {
        foreach (ReadState read in ready.ReadStates)
        {
            if (BitConverter.ToInt32(read.Context.Span) == _read.Number)
                _read.Index = read.Index;
        }
        if (ready.Snapshot is not null)
            _cluster.Note(Event.Snapshot);
        if (ready.Snapshot is not null || ready.Entries.Any(static entry => entry.Type != EntryType.Normal))
            Process.MayCrash("after storing a change");
    }

    protected override void OnApplied(in Entry entry)
    {
        WasVoter |= Data.Find(Id) is { IsLearner: false };
        if (IsRunning && HistoryId != 0)
            _cluster.Invariants.OnApplied(this, entry);
        if (entry.Type != EntryType.Normal && IsLeader)
            Process.MayCrash("after applying a change");
    }

    protected override void OnPublished() => HasStarted |= IsReady;

    private void Tick(int tick)
    {
        bool isAdmitted = Agreement.Record.IsAdmitted;
        if (tick % (isAdmitted ? 20 : 2) == 0)
            Links.ExchangeCards();
        if (!isAdmitted)
            return;
        if (tick % 3 == 0)
            Links.Dial();
        Node.Tick();
        Work();
        if (tick % 10 != 0)
            return;
        if (!HasStarted)
            Publish();
        else
            Promote();
        if (_cluster.Chance(_checkpointPercent))
            Checkpoint();
    }

    private void Promote()
    {
        (ulong term, ulong goal) = _lastCheck;
        _lastCheck = (Node.Term, Node.CommitIndex);
        foreach (Member learner in Data.Members.Where(static one => one.IsLearner))
        {
            if (IsLeader && Links.IsReplica(learner) && _cluster.Weakness != Weakness.PromotesReplicas)
                _replicas.Add(learner.Id);
            if (!IsLeader || term != Node.Term || learner.Name.Length == 0 || IsReplica(learner)
                || !(Links.AppliedBy(learner) >= goal))
            {
                _healthySince.Remove(learner.Id);
            }
            else if (!_healthySince.TryAdd(learner.Id, _cluster.Clock.Now)
                && _cluster.Clock.Now - _healthySince[learner.Id] >= 5000)
            {
                _healthySince.Clear();
                Clock.Detach(ChangeAsync(Data.Change(ConfChangeType.ConfChangeAddNode, learner.Id), term));
            }
        }
    }

    private async Task<bool> WaitAsync(Func<bool> isDone)
    {
        for (int waited = 0; waited < Network.Timeout && IsRunning && !isDone(); waited += 20)
            await Process.Delay(20);
        return IsRunning && isDone();
    }
}
