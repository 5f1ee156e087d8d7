using EtcdNet.Core.Consensus;
using EtcdNet.Core.Membership;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Corruption;

/// <summary>
/// Compares with the voters that run etcd after an entry that they may have applied differently, and raises the CORRUPT
/// alarm for those that differ. It also compares after a start, which forgets the open comparisons.
/// </summary>
/// <remarks>
/// If the difference predates this start and the etcd members that differ are a majority, this member only takes itself
/// out of service, so that a joining member cannot stop a cluster that agrees. A learner never raises the alarm.
/// </remarks>
internal sealed class EtcdCheck(
    MemberCore core, StateMachine.StateMachine machine, EtcdPeers peers, EtcdComparison comparison,
    CorruptionCheck alarms, TimeProvider time, ILogger log)
{
    /// <summary>How often to call <see cref="CompareAsync"/>.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    // The pause after a comparison, as a multiple of its hashing time. It bounds the work that clients can cause.
    private const int PauseFactor = 20;
    private const string WhileAway = "entries from before this member's start";

    private static readonly TimeSpan s_possibleInterval = TimeSpan.FromMinutes(5);

    // How long after its start a member waits for the voters that could still show that it is the one that differs.
    private static readonly TimeSpan s_majorityWait = TimeSpan.FromMinutes(1);

    private readonly ILogger _log = log.ForContext<EtcdCheck>();
    private readonly string?[] _reported = new string?[Enum.GetValues<Doubt>().Length];
    private readonly Dictionary<ulong, Peer> _peers = [];
    private long? _possibleAt;
    private long? _startedAt;

    /// <summary>Requests a comparison. Thread-safe.</summary>
    public void Report(Doubt doubt, string entry) => Volatile.Write(ref _reported[(int)doubt], entry);

    /// <summary>Runs the comparisons that are due. Calls must not overlap.</summary>
    /// <exception cref="EtcdException">Proposing the alarm failed.</exception>
    public async Task CompareAsync(CancellationToken cancellation)
    {
        TakeReports(isFirst: _startedAt is null);
        long startedAt = _startedAt ??= time.GetTimestamp();
        foreach (ulong removed in _peers.Keys.Where(id => machine.Members.Find(id) is null).ToArray())
            _peers.Remove(removed);
        Peer[] open = [.. _peers.Values.Where(static peer => peer.IsOpen)];
        if (open.Length == 0)
            return;
        await Task.WhenAll(open.Select(peer => ExamineAsync(peer, cancellation))).ConfigureAwait(false);
        Peer[] different = Array.FindAll(open, static peer => peer.Difference is not null);
        if (core.State.IsLearner || Array.TrueForAll(different, static peer => !peer.IsRecent))
        {
            if (IsMajority(different))
            {
                Diverge(different);
                return;
            }
            if (time.GetElapsedTime(startedAt) < s_majorityWait && IsMajority(open.Where(static peer => peer.IsOpen)))
                return;
        }
        foreach (Peer peer in different)
            await ConcludeAsync(peer, cancellation).ConfigureAwait(false);
    }

    private bool IsMajority(IEnumerable<Peer> some) =>
        some.Count(peer => machine.Members.Find(peer.Id) is { IsLearner: false }) * 2
        > machine.Members.Members.Count(static member => !member.IsLearner);

    private void TakeReports(bool isFirst)
    {
        // A replayed entry proves nothing about today's members.
        string? certain = Take(Doubt.Certain), likely = Take(Doubt.Likely), entry = certain ?? likely;
        if (entry is null && !(_possibleAt is { } last && time.GetElapsedTime(last) < s_possibleInterval))
        {
            entry = Take(Doubt.Possible);
            if (entry is not null && !isFirst)
                _possibleAt = time.GetTimestamp();
        }
        if (entry is null && !isFirst)
            return;
        foreach (ulong id in machine.Members.Members.Select(static member => member.Id))
        {
            if (id == core.State.MemberId)
                continue;
            if (!_peers.TryGetValue(id, out Peer? peer))
                _peers[id] = peer = new Peer(id);
            // A routine entry does not explain a difference that the comparison after the start is about to find.
            peer.IsRecent |= !isFirst && (!peer.IsOpen || (certain ?? likely) is not null);
            peer.IsOpen = true;
            if (peer.IsProven)
                continue;
            peer.IsProven = certain is not null && !isFirst;
            peer.Entry = certain ?? likely ?? peer.Entry ?? entry;
        }

        string? Take(Doubt doubt) => Interlocked.Exchange(ref _reported[(int)doubt], null);
    }

    private async Task ExamineAsync(Peer peer, CancellationToken cancellation)
    {
        bool? isEtcd = await peers.IsEtcdAsync(peer.Id, cancellation).ConfigureAwait(false);
        bool hasAlarm = machine.Alarms.Get(AlarmType.Corrupt).Any(alarm => alarm.MemberID == peer.Id);
        if (isEtcd == false)
        {
            peer.Close();
        }
        else if (isEtcd is null || hasAlarm)
        {
            // The member may have been awaiting a comparison before this one restarted.
            peer.Entry ??= WhileAway;
            peer.IsRecent |= hasAlarm;
            peer.Difference = null;
        }
        else if (machine.Members.Find(peer.Id) is { IsLearner: false })
        {
            peer.Difference ??= peer.IsProven
                ? "its users or roles differ"
                : await FindDifferenceAsync(peer, cancellation).ConfigureAwait(false);
        }
    }

    private async Task<string?> FindDifferenceAsync(Peer peer, CancellationToken cancellation)
    {
        if (core.Client is not { } link || time.GetElapsedTime(peer.ComparedAt) < peer.Pause)
            return null;
        var cost = new EtcdComparison.Cost();
        EtcdComparison.Verdict verdict = default;
        try
        {
            verdict = await comparison.RunAsync(link, peer.Id, cost, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            _log.Debug("will compare with etcd member {RemotePeerId:x} again: {Reason:l}", peer.Id, error.Message);
        }
        (peer.ComparedAt, peer.Pause) = (time.GetTimestamp(), cost.Hashing * PauseFactor);
        if (verdict.Agrees)
        {
            _log.Information("etcd member {RemotePeerId:x} has the same keys as this member", peer.Id);
            peer.Close();
        }
        else if (verdict.Difference is { } difference)
        {
            _log.Information("compared with etcd member {RemotePeerId:x}: {Difference:l}", peer.Id, difference);
        }
        peer.Entry = verdict.Cause ?? peer.Entry;
        return verdict.Difference;
    }

    private async Task ConcludeAsync(Peer peer, CancellationToken cancellation)
    {
        if (peer.Entry is null || core.State.IsLearner)
        {
            _log.Warning(
                "the data of etcd member {RemotePeerId:x} differs from this member's: {Difference:l}. Run 'etcdnet "
                + "doctor'", peer.Id, peer.Difference);
            peer.Close();
            return;
        }
        _log.Error(
            "etcd member {RemotePeerId:x} has diverged after {Entry:l}: {Difference:l}. Save its data with 'etcdnet "
            + "snapshot save', move leadership to an EtcdNet member, and replace the etcd member with an empty EtcdNet "
            + "member. Then run 'etcdnet alarm disarm'. 'etcdnet doctor' prints the commands",
            peer.Id, peer.Entry, peer.Difference);
        await alarms.RaiseAsync(peer.Id, cancellation).ConfigureAwait(false);
    }

    private void Diverge(Peer[] majority)
    {
        _log.Error(
            "this member has diverged and stops serving clients: its data differs from that of the etcd members "
            + "{Majority:l}, which are a majority, after {Entry:l}. On the first, {Difference:l}. Move leadership to "
            + "an etcd member, replace this member with an empty etcd member, and convert that with 'etcdnet migrate'. "
            + "To serve this data anyway, restart with --etcdnet-state-check-interval=0",
            string.Join(", ", majority.Select(static peer => $"{peer.Id:x}")), majority[0].Entry ?? WhileAway,
            majority[0].Difference);
        core.State.Divergence.Declare([.. majority.Select(static peer => peer.Id)]);
    }

    /// <summary>The state of the comparison with another member.</summary>
    private sealed class Peer(ulong id)
    {
        public ulong Id => id;

        /// <summary>Whether a comparison is due. It stays due after an alarm, in case that is only disarmed.</summary>
        public bool IsOpen { get; set; }

        /// <summary>Describes the entry in doubt; null for the routine comparison after a start.</summary>
        public string? Entry { get; set; }

        /// <summary>Whether that entry was applied while this member served clients.</summary>
        public bool IsRecent { get; set; }

        /// <summary>Whether the member differs if it runs etcd, whatever its hash.</summary>
        public bool IsProven { get; set; }

        /// <summary>The confirmed difference, until it has led to an alarm or a warning.</summary>
        public string? Difference { get; set; }

        public long ComparedAt { get; set; }

        public TimeSpan Pause { get; set; }

        public void Close() => (IsOpen, Entry, IsRecent, IsProven, Difference) = (false, null, false, false, null);
    }
}
