namespace EtcdNet.Core.Consensus.Reads;

/// <summary>
/// The reads that share one leadership confirmation. The lock of the <see cref="ReadIndexGate"/> guards a round until
/// the gate removes it.
/// </summary>
internal sealed class ReadRound(ulong number)
{
    // The Raft loop and the applier must not run client continuations.
    private readonly TaskCompletionSource _done = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ulong Number { get; } = number;

    /// <summary>The index that must be applied before the reads may proceed.</summary>
    public ulong Index { get; set; }

    /// <summary>The task that the reads wait for. Thread-safe.</summary>
    public Task Done => _done.Task;

    public long Started { get; set; }

    public long Asked { get; set; }

    /// <summary>Notifies all reads. Call outside of the lock. Only the first outcome counts.</summary>
    /// <param name="error">Why the reads fail, or null.</param>
    public void End(Exception? error = null)
    {
        if (error is null)
            _done.TrySetResult();
        else
            _done.TrySetException(error);
    }
}
