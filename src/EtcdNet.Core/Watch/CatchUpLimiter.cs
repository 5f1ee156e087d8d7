using System.Diagnostics.CodeAnalysis;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Limits how many streams run a catch-up step (one history read and the writes of its events) concurrently. Without a
/// limit, many streams catching up would occupy the thread pool and delay all other requests. Waiting here holds no
/// thread. A step that blocks on a slow client releases its slot and continues.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A SemaphoreSlim whose wait handle is never asked for holds nothing.")]
internal sealed class CatchUpLimiter(int turns)
{
    /// <summary>
    /// A catch-up step that takes longer than this is assumed to be blocked on a slow client. It keeps running, but no
    /// longer counts toward the concurrency limit.
    /// </summary>
    private static readonly TimeSpan _longest = TimeSpan.FromMilliseconds(10);

    private readonly SemaphoreSlim _free = new(turns);

    /// <summary>
    /// Waits until the concurrency limit allows another catch-up step, then runs the step to completion.
    /// </summary>
    public async ValueTask TakeAsync(Func<ValueTask> step, CancellationToken cancellation)
    {
        await _free.WaitAsync(cancellation);
        Task taking;
        try
        {
            ValueTask begun = step();
            if (begun.IsCompleted)
            {
                await begun;
                return;
            }
            taking = begun.AsTask();
            await taking.WaitAsync(_longest, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        finally
        {
            _free.Release();
        }
        await taking;
    }
}
