using System.Diagnostics.CodeAnalysis;

namespace EtcdNet.Server.Watch;

/// <summary>
/// Limits how many streams run a catch-up step (one history read and the writes of its events) concurrently. Without a
/// limit, many streams catching up would occupy the thread pool and delay all other requests. Waiting here holds no
/// thread. A step that blocks on a slow client releases its slot and continues.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A SemaphoreSlim whose wait handle is never asked for holds nothing.")]
internal sealed class CatchUpLimiter(int turns)
{
    /// <summary>A step that takes longer is assumed to be waiting for its client, and releases its slot.</summary>
    private static readonly TimeSpan _longest = TimeSpan.FromMilliseconds(10);

    private readonly SemaphoreSlim _free = new(turns);

    /// <summary>Waits for a free slot, then runs a step to completion.</summary>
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
