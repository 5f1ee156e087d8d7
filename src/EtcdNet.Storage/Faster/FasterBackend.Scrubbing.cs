using System.Diagnostics;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Faster;

/// <summary><content>Verification of the pages that startup did not read.</content></summary>
public sealed partial class FasterBackend
{
    // The scrub pauses three times as long as it works, which leaves most of the disk's time to the WAL.
    private const int ScrubPauseFactor = 3;
    private const int ScrubPauseMillisecondsMax = 200;

    /// <summary>The size of the pages for which recovery used summaries instead of reading them.</summary>
    public long SkippedBytes => _device.Unverified?.InitialBytes ?? 0;

    /// <summary>The part of <see cref="SkippedBytes"/> that still has to be verified. Thread-safe.</summary>
    public long UnverifiedBytes => _device.Unverified?.Bytes ?? 0;

    /// <summary>The first corruption that a read, collection or the scrub found, or null. Thread-safe.</summary>
    public StoreCorruptedException? Corruption => _device.Corruption;

    /// <summary>
    /// Verifies the skipped pages on a low-priority thread. It completes when they are verified, the store is closed,
    /// <see cref="Corruption"/> is set, or it is cancelled.
    /// </summary>
    public Task ScrubAsync(CancellationToken cancellation) => LowPriorityThread.Run(() =>
    {
        long started = Stopwatch.GetTimestamp();
        while (!cancellation.IsCancellationRequested && Corruption is null && _device.VerifyNextPage())
        {
            double pause = ScrubPauseFactor * Stopwatch.GetElapsedTime(started).TotalMilliseconds;
            Thread.Sleep((int)Math.Min(pause, ScrubPauseMillisecondsMax));
            started = Stopwatch.GetTimestamp();
        }
    });
}
