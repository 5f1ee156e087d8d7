namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>A result that is ready to be delivered to a waiting client.</summary>
internal interface ICompletion
{
    /// <summary>
    /// Completes the wait and runs the client's continuation inline. The caller must not hold a lock or be running a
    /// consensus stage (the Raft loop, the WAL writer or the applier).
    /// </summary>
    void CompleteInline();
}

/// <summary>
/// Completes a batch of waits in order. Several threads may execute the same batch and share the work.
/// </summary>
internal sealed class CompletionBatch<T>(T[] answers) : IThreadPoolWorkItem
    where T : ICompletion
{
    private int _told;

    /// <inheritdoc/>
    public void Execute()
    {
        for (int next = Interlocked.Increment(ref _told); next <= answers.Length; next = Interlocked.Increment(ref _told))
            answers[next - 1].CompleteInline();
    }
}
