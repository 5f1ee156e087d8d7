using EtcdNet.Raft;
using EtcdNet.Raft.Tracking;
using Serilog;

namespace EtcdNet.Core.Consensus.Stalls;

/// <summary>Why a leader hands over its leadership.</summary>
internal enum HandoverReason
{
    Wal,
    Apply,
    Network,
    Diverged,
    Priority,
}

/// <summary>
/// Transfers the leadership when there is evidence that another member would lead better. A leader that cannot make
/// progress may still send heartbeats, so Raft alone would never replace it. Only the Raft loop uses it.
/// </summary>
/// <param name="monitor">The measurements.</param>
/// <param name="state">The consensus state.</param>
/// <param name="priority">This member's priority.</param>
/// <param name="send">Sends a message to a peer.</param>
/// <param name="log">The process log.</param>
internal sealed class LeaderHandover(
    ProgressMonitor monitor, ConsensusState state, sbyte priority, Action<Message> send, ILogger log)
{
    private const int ProbationDoublingsMax = 4;

    private readonly ILogger _log = log.ForContext<LeaderHandover>();
    private readonly long[] _counts = new long[Enum.GetValues<HandoverReason>().Length];
    private Attempt? _attempt;
    private int _probations;
    private TimeSpan? _ledAt;

    /// <summary>This member's priority.</summary>
    public sbyte Priority => priority;

    /// <summary>
    /// Whether this member has just lost its leadership and should let the others campaign first. Its log is usually
    /// the longest, so it would otherwise win again, with the same fault.
    /// </summary>
    public bool DefersElection => state.Leader == 0 && Now - _ledAt < 2 * Unit;

    private TimeSpan Now => monitor.Now;

    private TimeSpan Unit => monitor.Unit;

    /// <summary>Returns how often this member has handed over its leadership for a reason. Thread-safe.</summary>
    public long CountOf(HandoverReason reason) => Volatile.Read(ref _counts[(int)reason]);

    /// <summary>Starts or continues a transfer if one is needed.</summary>
    public void Tick(RaftNode node)
    {
        if (state.Leader != 0)
            _ledAt = state.IsLeader && state.Configuration.Voters.Count > 2 ? Now : null;
        if (_attempt is { } attempt)
            Continue(node, attempt);
        if (_attempt is not null || !state.IsLeader || state.IsOnlyVoter || node.LeadTransferee != 0)
            return;
        RaftStatus status = node.Status;
        if ((ForDivergence(status) ?? ForOwnStages(status) ?? ForLinks(status) ?? ForRank(status)) is not { } next)
            return;
        _attempt = next;
        _log.Write(
            next.IsFault ? Serilog.Events.LogEventLevel.Warning : Serilog.Events.LogEventLevel.Information,
            "{Reason}; transferring the leadership to {RemotePeerId:x}", next.Cause, next.Target);
        node.TransferLeader(next.Target);
    }

    /// <summary>
    /// Returns the best successor of a leader that shuts down, and asks not to become the leader again.
    /// </summary>
    public ulong? Leave(RaftStatus status)
    {
        monitor.UnfitUntil = TimeSpan.MaxValue;
        return status.Role == RaftRole.Leader ? Choose(status, static (_, _) => true) : null;
    }

    private void Continue(RaftNode node, Attempt attempt)
    {
        if (!state.IsLeader)
        {
            _attempt = null;
            _counts[(int)attempt.Reason]++;
            if (attempt.IsFault)
                BeginProbation();
        }
        else if (Now - attempt.At > 2 * Unit)
        {
            // Raft aborted the transfer one unit ago, and the leader has accepted proposals since.
            _attempt = null;
        }
        else if (attempt is { Reason: HandoverReason.Network, IsFault: true } && node.LeadTransferee == attempt.Target)
        {
            // A transfer waits until the target has the whole log, which a bad link may never deliver. An election is
            // safe at any time: the target wins only if it has every committed entry.
            if (Now - attempt.At > Unit / 4)
                send(new Message
                { Type = MessageType.TimeoutNow, To = attempt.Target, From = node.Id, Term = node.Term });
        }
    }

    /// <summary>
    /// Declines the leadership for a minute, and twice as long each time that the fault returns soon.
    /// </summary>
    private void BeginProbation()
    {
        if (monitor.UnfitUntil == TimeSpan.MaxValue)
            return;
        bool isRepeated = monitor.UnfitUntil > TimeSpan.Zero && Now - monitor.UnfitUntil < 600 * Unit;
        _probations = isRepeated ? Math.Min(_probations + 1, ProbationDoublingsMax) : 0;
        monitor.UnfitUntil = Now + ((60 << _probations) * Unit);
    }

    /// <summary>
    /// A diverged member still campaigns, because its log may be the only one that can win an election.
    /// </summary>
    private Attempt? ForDivergence(RaftStatus status)
    {
        if (!state.Divergence.IsFound)
            return null;
        // Prefer the majority, or two diverged members could pass the leadership back and forth.
        ulong? target = Choose(status, (peer, _) => state.Divergence.Majority.Contains(peer.Id))
            ?? Choose(status, static (_, _) => true);
        return Try(target, HandoverReason.Diverged, "this member has diverged");
    }

    /// <summary>
    /// Looks for a follower that has finished, in half the time, the work that this member waits for.
    /// </summary>
    private Attempt? ForOwnStages(RaftStatus status)
    {
        (TimeSpan wal, TimeSpan apply) = (monitor.Wal.Wait, monitor.Apply.Wait);
        if (wal >= Unit)
        {
            ulong durable = status.Progress.FirstOrDefault(progress => progress.Id == status.Id).Match;
            ulong? target = Choose(status, (peer, report) => peer.Match > durable && !(2 * report?.Pace > wal));
            return Try(target, HandoverReason.Wal, "a WAL write has stalled");
        }
        return apply < Unit ? null : Try(
            Choose(status, (_, report) => report?.Applied > state.AppliedIndex && 2 * report?.Pace <= apply),
            HandoverReason.Apply, "applying entries has stalled");
    }

    /// <summary>
    /// Checks whether this member's links keep it from committing although a quorum of the others is well. Links that
    /// only delay commits are no reason, because the leader cannot know whether those of another member are better.
    /// </summary>
    private Attempt? ForLinks(RaftStatus status)
    {
        if (monitor.Progress.WaitOf(Stage.Commit) < 2 * Unit)
            return null;
        int quorum = (status.Config.Voters.Count / 2) + 1;
        var voters = monitor.Followers.Where(follower => status.Config.Voters.Contains(follower.Key)).ToList();
        if (1 + voters.Count(static voter => !voter.Value.HasBadLink) >= quorum)
            return null;
        var well = voters.FindAll(
            voter => Now - voter.Value.HeardAt < 3 * Unit && voter.Value.Report?.Pace < 0.3 * Unit);
        return well.Count < quorum ? null : Try(
            well.MaxBy(static voter => (voter.Value.Report?.Received, voter.Value.Report?.Priority)).Key,
            HandoverReason.Network, "the links to the other members lose or delay messages");
    }

    /// <summary>
    /// Looks for a healthy follower that has long had more connected peers, or as many and a higher priority. An
    /// arbiter does not wait long for one that has caught up, and also accepts one that sends no reports, such as etcd.
    /// </summary>
    private Attempt? ForRank(RaftStatus status)
    {
        bool isArbiter = state.Role == MemberRole.Arbiter;
        ProgressReport? assumed = isArbiter ? new ProgressReport { Links = monitor.Links } : null;
        foreach (FollowerProgress follower in monitor.Followers.Values)
        {
            bool isBetter = (follower.Report ?? assumed) is { IsUnfit: false, IsBehind: false } report
                && !follower.HasBadLink && Now - follower.HeardAt < Unit / 2 && report.Pace < Unit / 2
                && (report.Links, report.Priority).CompareTo((monitor.Links, priority)) > 0;
            follower.BetterSince = isBetter ? follower.BetterSince ?? Now : null;
        }
        if (Choose(status, (peer, _) => Now - monitor.Followers.GetValueOrDefault(peer.Id)?.BetterSince
            >= (isArbiter && peer.Match >= status.Commit ? 1 : 10) * Unit) is not { } target)
            return null;
        FollowerProgress chosen = monitor.Followers[target];
        chosen.BetterSince = null;
        return chosen.Report?.Links > monitor.Links
            ? new Attempt(target, HandoverReason.Network, "another member reaches more members", Now, IsFault: false)
            : new Attempt(target, HandoverReason.Priority, "another member has a higher priority", Now, IsFault: false);
    }

    private Attempt? Try(ulong? target, HandoverReason reason, string cause) =>
        target is { } id ? new Attempt(id, reason, cause, Now, IsFault: true) : null;

    /// <summary>Returns the best of the replicating voters that qualify: by health, then priority, then log.</summary>
    private ulong? Choose(RaftStatus status, Func<ProgressStatus, ProgressReport?, bool> qualifies) => (
        from peer in status.Progress
        let follower = monitor.Followers.GetValueOrDefault(peer.Id) ?? new FollowerProgress(Now, Unit)
        where peer.Id != status.Id && Now - follower.HeardAt < Unit && peer.State == ProgressState.Replicate
            && status.Config.Voters.Contains(peer.Id) && qualifies(peer, follower.Report)
        let report = follower.Report.GetValueOrDefault()
        orderby report.IsUnfit || report.IsBehind || report.Pace >= Unit || follower.HasBadLink,
            report.Priority descending, peer.Match descending
        select (ulong?)peer.Id).FirstOrDefault();

    private sealed record Attempt(ulong Target, HandoverReason Reason, string Cause, TimeSpan At, bool IsFault);
}
