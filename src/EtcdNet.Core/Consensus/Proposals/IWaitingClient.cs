namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>
/// A client that is waiting for a proposal or a read index. Any thread may read its properties during the wait.
/// </summary>
public interface IWaitingClient
{
    /// <summary>The time until the deadline: zero or negative if it has passed, and null if there is none.</summary>
    TimeSpan? TimeLeft { get; }

    /// <summary>Cancelled when the client disconnects or stops waiting.</summary>
    CancellationToken Cancellation { get; }

    /// <summary>
    /// Schedules work on the thread that writes this client's response, so that responses are batched. If a work item
    /// is slow, another thread may execute it concurrently, so it must tolerate that. If null, the thread pool is used.
    /// </summary>
    Action<IThreadPoolWorkItem>? PostCompletion => null;

    /// <summary>
    /// Schedules work to run soon, after the batch of requests that arrived with this one has been read. It may run
    /// the work at once, so the caller must not hold a lock. Null if the transport does not track batches.
    /// </summary>
    Action<IThreadPoolWorkItem>? PostBatch => null;
}
