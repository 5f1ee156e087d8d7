namespace EtcdNet.Raft.Tracking;

/// <summary>How the leader replicates to a member. The values match etcd's StateType.</summary>
public enum ProgressState
{
    /// <summary>The leader sends one message at a time to find the last matching index.</summary>
    Probe = 0,

    /// <summary>The match index is known, and the leader pipelines messages.</summary>
    Replicate = 1,

    /// <summary>A snapshot is in flight, and appends are paused.</summary>
    Snapshot = 2,
}

/// <summary>The leader's view of one member's replication progress. Invariant: <c>match &lt; next</c>.</summary>
internal sealed class Progress(ulong id, ulong next, bool isLearner, Inflights inflights)
{
    private ulong _sentCommit;

    public ulong Id { get; } = id;

    /// <summary>The highest index at which the member's log is known to match the leader's.</summary>
    public ulong Match { get; private set; }

    /// <summary>Next index to send.</summary>
    public ulong Next { get; private set; } = next;

    public ProgressState State { get; private set; }

    /// <summary>The index of the in-flight snapshot, or 0.</summary>
    public ulong PendingSnapshot { get; private set; }

    /// <summary>True if the member has responded within the last election timeout.</summary>
    public bool IsActive { get; set; }

    /// <summary>True if the next append must wait for an append or heartbeat response.</summary>
    public bool IsFlowPaused { get; set; }

    public bool IsLearner { get; init; } = isLearner;

    public Inflights Inflights { get; } = inflights;

    public bool IsPaused => State == ProgressState.Snapshot || IsFlowPaused;

    /// <summary>
    /// Returns a copy of this progress with the given learner status. The copy shares the window of in-flight messages.
    /// </summary>
    public Progress As(bool learner) => new(Id, Next, learner, Inflights)
    {
        Match = Match, State = State, PendingSnapshot = PendingSnapshot, IsActive = IsActive, IsFlowPaused = IsFlowPaused,
        _sentCommit = _sentCommit,
    };

    /// <summary>
    /// Resets the progress for a new leader. The next index follows the leader's last index (Raft paper §5.3).
    /// </summary>
    public void Reset(ulong match, ulong next)
    {
        ResetState(ProgressState.Probe);
        (Match, Next, IsActive, _sentCommit) = (match, next, false, 0);
        Inflights.WasThrottled = false;
    }

    public void BecomeProbe()
    {
        // Assume that a sent snapshot arrived. If it did not, the probe is rejected and the next index moves back.
        var afterSnapshot = State == ProgressState.Snapshot ? PendingSnapshot + 1 : 0;
        ResetState(ProgressState.Probe);
        Next = Math.Max(Match + 1, afterSnapshot);
        _sentCommit = Math.Min(_sentCommit, Next - 1);
    }

    public void BecomeReplicate()
    {
        ResetState(ProgressState.Replicate);
        Next = Match + 1;
    }

    public void BecomeSnapshot(ulong index)
    {
        ResetState(ProgressState.Snapshot);
        (PendingSnapshot, Next, _sentCommit) = (index, index + 1, index);
    }

    /// <summary>Returns to probing after a snapshot could not be delivered.</summary>
    public void SnapshotFailed()
    {
        // Clear the pending snapshot first, or probing would start after its index.
        PendingSnapshot = 0;
        BecomeProbe();
    }

    /// <summary>Records that an append message was sent.</summary>
    public void Sent(int entries, ulong bytes)
    {
        Invariant.Holds(State != ProgressState.Snapshot, $"sending append to {Id} in state {State}");
        if (State == ProgressState.Probe)
        {
            IsFlowPaused |= entries > 0;
            return;
        }

        if (entries > 0)
        {
            Next += (ulong)entries;
            Inflights.Add(Next - 1, bytes);
        }

        // If the window is full, pause until the member responds to an append or a heartbeat.
        IsFlowPaused = Inflights.IsFull;
    }

    /// <summary>
    /// Returns true if sending this commit index could advance the member's commit index: it is higher than the last
    /// one sent, and the member has been sent entries beyond that one.
    /// </summary>
    public bool CanRaiseCommit(ulong commit) => commit > _sentCommit && _sentCommit < Next - 1;

    public void SentCommit(ulong commit) => _sentCommit = commit;

    /// <summary>Records an acknowledgement up to <paramref name="index"/>. Returns false if it is stale.</summary>
    public bool TryUpdate(ulong index)
    {
        if (index <= Match)
            return false;
        Match = index;
        Next = Math.Max(Next, index + 1);
        IsFlowPaused = false;
        return true;
    }

    /// <summary>
    /// Lowers the next index after the member rejected an append following <paramref name="rejected"/>.
    /// <paramref name="hint"/> is the highest index that may match. Returns false if the rejection is stale.
    /// </summary>
    public bool TryDecrease(ulong rejected, ulong hint)
    {
        if (State == ProgressState.Replicate)
        {
            if (rejected <= Match)
                return false;
            Next = Match + 1;
        }
        else
        {
            // Only one probe is in flight, so a rejection of any other index is stale.
            if (Next - 1 != rejected)
                return false;
            Next = Math.Max(Math.Min(rejected, hint + 1), Match + 1);
            IsFlowPaused = false;
        }

        _sentCommit = Math.Min(_sentCommit, Next - 1);
        return true;
    }

    public override string ToString() => Describe.Progress(ToStatus());

    public ProgressStatus ToStatus() => new(Id, Match, Next, State, IsLearner, IsActive, IsPaused, PendingSnapshot, Inflights.Count, Inflights.IsFull);

    private void ResetState(ProgressState state)
    {
        (State, PendingSnapshot, IsFlowPaused) = (state, 0, false);
        Inflights.Clear();
    }
}

/// <summary>A copy of one member's replication progress.</summary>
/// <param name="Id">The member's ID.</param>
/// <param name="Match">The highest index known to match the leader's log.</param>
/// <param name="Next">The next index to send.</param>
/// <param name="State">The replication mode.</param>
/// <param name="IsLearner">True if the member does not vote.</param>
/// <param name="IsActive">True if the member has responded within the last election timeout.</param>
/// <param name="IsPaused">True if appends are paused until the member responds.</param>
/// <param name="PendingSnapshot">The index of the in-flight snapshot, or 0.</param>
/// <param name="Inflight">The number of in-flight append messages.</param>
/// <param name="IsInflightFull">True if the in-flight window is full.</param>
public readonly record struct ProgressStatus(
    ulong Id, ulong Match, ulong Next, ProgressState State, bool IsLearner, bool IsActive, bool IsPaused,
    ulong PendingSnapshot, int Inflight, bool IsInflightFull);
