using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Consensus.Apply;

/// <summary>
/// Waits for work on the thread of a consensus stage (the Raft loop or the applier). A thread that fails never runs the
/// work in its queue, so every such wait also ends when the member has stopped (<see cref="MemberCore.Stopped"/>).
/// </summary>
internal static class StageCall
{
    /// <summary>Runs a function on a stage's thread and returns its result.</summary>
    /// <param name="post">Queues work for the thread, and returns false if the stage has stopped.</param>
    /// <param name="work">The function. Once it is queued, it runs even if the caller stops waiting.</param>
    /// <param name="discard">Releases a result that the caller no longer waits for, or null.</param>
    /// <param name="stopped">Signals that the member has stopped.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <exception cref="EtcdException">The member has stopped.</exception>
    public static async Task<T> RunAsync<T>(
        Func<Action, bool> post, Func<T> work, Action<T>? discard, CancellationToken stopped,
        CancellationToken cancellation)
    {
        var done = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        if (!post(Run))
            throw EtcdError.Stopped.ToException();
        using CancellationTokenRegistration onStop =
            stopped.Register(() => done.TrySetException(EtcdError.Stopped.ToException()));
        using CancellationTokenRegistration onCancel = cancellation.Register(() => done.TrySetCanceled(cancellation));
        return await done.Task.ConfigureAwait(false);

        void Run()
        {
            T result = work();
            if (!done.TrySetResult(result))
                discard?.Invoke(result);
        }
    }

    /// <summary>Waits for a task that a stage's thread completes.</summary>
    /// <exception cref="EtcdException">The member has stopped.</exception>
    public static async Task WaitAsync(Task task, CancellationToken stopped, CancellationToken cancellation)
    {
        try
        {
            await task.WaitAsync(stopped).WaitAsync(cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stopped.IsCancellationRequested)
        {
            throw EtcdError.Stopped.ToException();
        }
    }
}
