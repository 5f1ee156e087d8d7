namespace EtcdNet.Core.Compaction;

/// <summary>
/// Decides when to compact and at which revision, without using a clock or the Raft log. Not thread-safe.
/// </summary>
internal interface ICompactionSchedule
{
    /// <summary>Time between two calls of <see cref="Due"/>.</summary>
    TimeSpan Interval { get; }

    /// <summary>Records the current revision and checks whether a compaction is due.</summary>
    /// <param name="elapsed">The time since the schedule was created.</param>
    /// <param name="revision">The current revision.</param>
    /// <param name="leads">Whether this member is the leader. Compactions are due only on the leader.</param>
    /// <returns>The revision to compact at, or null.</returns>
    long? Due(TimeSpan elapsed, long revision, bool leads);

    /// <summary>
    /// Records that the due compaction is complete, whichever member proposed it. After a failure this is not called,
    /// so the compaction is still due at the next check.
    /// </summary>
    void Done(long compacted, TimeSpan elapsed);
}
