using EtcdNet.Raft;
using EtcdNet.Raft.Tracking;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>
/// Makes one snapshot enough for a follower, however long it takes to transfer and install. From the moment that the
/// leader sends a snapshot, it holds the WAL after that index. Entries that have left memory in the meantime are read
/// from the WAL in the background, one message ahead. Only the Raft loop may call it, except for the counters.
/// </summary>
/// <remarks>
/// A catch-up ends when the follower keeps up or is removed, or when this member is no longer the leader. It is
/// abandoned when the follower stalls, the WAL cannot be read, <see cref="WalRetentionGuard"/> drops its hold, or a
/// replica is too far behind. The follower then gets another snapshot. A follower that the limit on in-flight bytes has
/// held back catches up in the same way, but without a snapshot.
/// </remarks>
/// <param name="wal">The WAL to hold and read.</param>
/// <param name="memory">The entries that Raft can send without this class.</param>
/// <param name="state">Provides the applied index, up to which the WAL is committed and durable.</param>
/// <param name="runOnLoop">Queues work for the Raft loop.</param>
/// <param name="settings">Limits, and the way to start a background read.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The process log.</param>
internal sealed class FollowerCatchUps(
    Wal wal, RaftEntryLog memory, ConsensusState state, Action<Action<RaftNode>> runOnLoop, CoreSettings settings,
    TimeProvider time, ILogger log) : IRetainedLog, IDisposable
{
    // A read may fail for a transient reason, such as a lack of file descriptors.
    private const int ReadAttemptsMax = 3;

    private readonly ILogger _log = log.ForContext<FollowerCatchUps>();
    private readonly Dictionary<ulong, CatchUp> _byFollower = [];
    private long _abandoned;
    private long _entriesRead;

    /// <summary>Returns how many bytes of the WAL may be retained for a replica.</summary>
    public required Func<long> ReplicaBytesMax { get; init; }

    /// <summary>The number of followers for which the WAL is held. Thread-safe.</summary>
    public int Count => _byFollower.Count;

    /// <summary>The number of catch-ups that were abandoned. Thread-safe.</summary>
    public long Abandoned => Volatile.Read(ref _abandoned);

    /// <summary>The number of entries that were read from the WAL for followers. Thread-safe.</summary>
    public long EntriesRead => Volatile.Read(ref _entriesRead);

    /// <summary>Starts to retain the entries after a snapshot that is about to be sent.</summary>
    public void Begin(ulong follower, SnapshotMetadata snapshot)
    {
        WalHold hold = wal.Holds.Add($"follower {follower:x}", snapshot.Index + 1);
        _byFollower.GetValueOrDefault(follower)?.Hold.Dispose();
        _byFollower[follower] = new CatchUp(follower, snapshot.Index, snapshot.Term, hold, time.GetTimestamp());
    }

    /// <inheritdoc/>
    public void Retain(ulong member, ulong match)
    {
        if (match == 0 || match < wal.Reader.FirstIndex || _byFollower.ContainsKey(member))
            return;
        WalHold hold = wal.Holds.Add($"follower {member:x}", match);
        _byFollower[member] = new CatchUp(member, match, snapshotTerm: null, hold, time.GetTimestamp());
    }

    /// <inheritdoc/>
    public bool Covers(ulong member, ulong next) =>
        _byFollower.TryGetValue(member, out CatchUp? catchUp) && next > catchUp.Start;

    /// <inheritdoc/>
    public RetainedEntries? Find(ulong member, ulong next)
    {
        CatchUp catchUp = _byFollower[member];
        if (catchUp.Offered?.Entries[0].Index == next)
            return catchUp.Offered;
        if (catchUp.Loaded?.Entries[0].Index != next)
        {
            BeginRead(catchUp, next - 1, next - 1 == catchUp.Start ? catchUp.SnapshotTerm : null);
            return null;
        }

        (catchUp.Offered, catchUp.Loaded) = (catchUp.Loaded, null);
        Entry last = catchUp.Offered.Entries[^1];
        if (last.Index + 1 < memory.FirstIndex)
            BeginRead(catchUp, last.Index, last.Term);
        return catchUp.Offered;
    }

    /// <summary>Moves the holds forward and ends the catch-ups that are over. Call once per tick.</summary>
    public void Tick(RaftNode node)
    {
        if (_byFollower.Count == 0)
            return;
        // Empty unless this member is the leader.
        IReadOnlyList<ProgressStatus> followers = node.Status.Progress;
        foreach (CatchUp catchUp in _byFollower.Values)
        {
            ProgressStatus progress = followers.FirstOrDefault(follower => follower.Id == catchUp.Follower);
            if (progress.Id == 0)
                End(catchUp);
            else if (catchUp.Hold.IsDropped)
                Abandon(catchUp, "disk space is low");
            else if (state.IsReplica(catchUp.Follower) && catchUp.Hold.RetainedBytes > ReplicaBytesMax())
                Abandon(catchUp, "it is a replica that does not keep up with the writes");
            else
                Track(catchUp, progress, node.CommitIndex);
        }
    }

    /// <summary>Releases all holds. Call after the Raft loop has stopped.</summary>
    public void Dispose()
    {
        foreach (CatchUp catchUp in _byFollower.Values)
            End(catchUp);
    }

    private void Track(CatchUp catchUp, ProgressStatus progress, ulong commitIndex)
    {
        long now = time.GetTimestamp();
        // A snapshot in flight counts as progress: the transport detects a stalled transfer itself, and it always
        // reports the outcome.
        if (progress.State == ProgressState.Snapshot || progress.Match > catchUp.Match)
            (catchUp.Match, catchUp.ProgressedAt) = (progress.Match, now);
        if (time.GetElapsedTime(catchUp.ProgressedAt, now) >= settings.CatchUpStallLimit)
        {
            Abandon(catchUp, $"it has acknowledged nothing for {settings.CatchUpStallLimit.TotalSeconds:0} seconds");
            return;
        }

        // Keep the WAL from the follower's match index on, including that entry: the next append message needs its
        // term.
        if (progress.Match > catchUp.Start)
            catchUp.Hold.Move(progress.Match);
        if (progress.Match < commitIndex && !KeepsUp(catchUp, progress.Match, commitIndex, now))
            return;
        End(catchUp);
        if (catchUp.SnapshotTerm is null)
            return;
        _log.Information(
            "member {RemotePeerId:x} caught up after the snapshot at index {Index}; took {Took}",
            catchUp.Follower, catchUp.Start, time.GetElapsedTime(catchUp.BeganAt, now));
    }

    /// <summary>
    /// Returns whether a follower keeps up with the leader. Under steady writes it may never reach the commit index, so
    /// its progress is measured in rounds, each of which ends when it reaches the commit index from the round's start
    /// (Raft thesis, section 4.2.1). It keeps up if a round took less than an election timeout and it has needed no
    /// entries from the WAL for two election timeouts.
    /// </summary>
    private bool KeepsUp(CatchUp catchUp, ulong match, ulong commitIndex, long now)
    {
        if (match + 1 < memory.FirstIndex || match < catchUp.Start)
            catchUp.NeededWalAt = now;
        if (match < catchUp.RoundGoal)
            return false;
        TimeSpan electionTimeout = settings.ElectionTicks * settings.TickInterval;
        bool wasQuick = time.GetElapsedTime(catchUp.RoundBeganAt, now) < electionTimeout;
        (catchUp.RoundGoal, catchUp.RoundBeganAt) = (commitIndex, now);
        return wasQuick && time.GetElapsedTime(catchUp.NeededWalAt, now) >= 2 * electionTimeout;
    }

    private void BeginRead(CatchUp catchUp, ulong previousIndex, ulong? previousTerm)
    {
        if (catchUp.IsReading)
            return;
        catchUp.IsReading = true;
        ulong end = Math.Max(state.AppliedIndex, previousIndex + 1) + 1;
        settings.RunInBackground(() =>
        {
            try
            {
                ulong term = previousTerm ?? wal.Reader.Read(previousIndex, previousIndex + 1, 0)[0].Term;
                IReadOnlyList<Entry> entries = wal.Reader.Read(previousIndex + 1, end, settings.MessageBytesMax);
                var loaded = new RetainedEntries(term, EntrySlice.From(entries));
                runOnLoop(node => OnRead(node, catchUp, loaded));
            }
            catch (Exception error)
            {
                // Whatever the cause, the leader continues and the follower can still get another snapshot.
                runOnLoop(_ => OnReadFailed(catchUp, error));
            }
        });
    }

    private void OnRead(RaftNode node, CatchUp catchUp, RetainedEntries loaded)
    {
        (catchUp.IsReading, catchUp.FailedReads, catchUp.Loaded) = (false, 0, loaded);
        Volatile.Write(ref _entriesRead, _entriesRead + loaded.Entries.Count);
        if (IsCurrent(catchUp))
            node.ReportRetainedEntries(catchUp.Follower);
    }

    // A failed WAL read is not retried here. Raft requests the entries again, at the latest after the follower's next
    // heartbeat response.
    private void OnReadFailed(CatchUp catchUp, Exception error)
    {
        catchUp.IsReading = false;
        if (!IsCurrent(catchUp))
            return;
        if (error is LogCompactedException)
            Abandon(catchUp, "the entries that it needs are no longer in the WAL");
        else if (++catchUp.FailedReads == ReadAttemptsMax)
            Abandon(catchUp, $"the WAL cannot be read: {error.Message}");
    }

    private bool IsCurrent(CatchUp catchUp) => _byFollower.GetValueOrDefault(catchUp.Follower) == catchUp;

    private void Abandon(CatchUp catchUp, string reason)
    {
        _log.Warning(
            "abandoned the catch-up of member {RemotePeerId:x}, which may need another snapshot: {Reason:l}",
            catchUp.Follower, reason);
        End(catchUp);
        Volatile.Write(ref _abandoned, _abandoned + 1);
    }

    private void End(CatchUp catchUp)
    {
        catchUp.Hold.Dispose();
        _byFollower.Remove(catchUp.Follower);
    }

    /// <summary>The state of one follower's catch-up. Times are timestamps of the clock.</summary>
    private sealed class CatchUp(ulong follower, ulong start, ulong? snapshotTerm, WalHold hold, long now)
    {
        public ulong Follower => follower;

        /// <summary>The index after which entries are retained.</summary>
        public ulong Start { get; } = start;

        /// <summary>The term of the snapshot at that index; null if none was sent.</summary>
        public ulong? SnapshotTerm => snapshotTerm;

        public WalHold Hold => hold;

        public long BeganAt { get; } = now;

        /// <summary>The highest index that the follower had acknowledged at the last tick.</summary>
        public ulong Match { get; set; }

        public long ProgressedAt { get; set; } = now;

        /// <summary>When the follower last needed entries that were no longer in memory.</summary>
        public long NeededWalAt { get; set; } = now;

        /// <summary>
        /// The follower's catch-up target: first the starting index, then the leader's commit index at the time the
        /// previous target was reached.
        /// </summary>
        public ulong RoundGoal { get; set; } = start;

        public long RoundBeganAt { get; set; } = now;

        /// <summary>The entries that Raft was given last. It asks for them again if it could not send them.</summary>
        public RetainedEntries? Offered { get; set; }

        /// <summary>The result of the last read, which Raft has not been given yet.</summary>
        public RetainedEntries? Loaded { get; set; }

        public bool IsReading { get; set; }

        public int FailedReads { get; set; }
    }
}
