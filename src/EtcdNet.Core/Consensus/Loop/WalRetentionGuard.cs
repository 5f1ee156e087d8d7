using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>
/// Keeps <see cref="WalHold"/>s from filling the disk. It asks the WAL writer to remove segments that no hold needs any
/// more, and it drops holds, oldest first, before free space is so low that writes would be rejected. Thread-safe.
/// </summary>
internal sealed class WalRetentionGuard : IDisposable
{
    /// <summary>How often the guard checks, in addition to the calls of <see cref="Reclaim"/>.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Wal _wal;
    private readonly WalWriter _writer;
    private readonly DiskSpaceGuard _space;
    private readonly ILogger _log;
    private readonly ITimer _timer;
    private readonly Lock _gate = new();
    private volatile bool _isReclaiming;
    private long _droppedHolds;

    /// <param name="wal">The WAL whose holds are limited.</param>
    /// <param name="writer">Removes the segments.</param>
    /// <param name="space">Reports the free space.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The process log.</param>
    public WalRetentionGuard(Wal wal, WalWriter writer, DiskSpaceGuard space, TimeProvider time, ILogger log)
    {
        (_wal, _writer, _space) = (wal, writer, space);
        _log = log.ForContext<WalRetentionGuard>();
        _timer = time.CreateTimer(_ => ReclaimPeriodically(), null, Interval, Interval);
    }

    /// <summary>The size of the segments that are kept although no checkpoint needs them.</summary>
    public long RetainedBytes => _wal.Holds.RetainedBytes;

    /// <summary>The number of holds that were dropped for lack of disk space.</summary>
    public long DroppedHolds => Interlocked.Read(ref _droppedHolds);

    // Includes the segments that are being checked for reuse or deleted.
    private bool HasSpares => _wal.SpareCount > 0 || _wal.IsReleasing;

    /// <summary>
    /// If the volume is low on space, removes the spare WAL segments, and then those that are kept only for a
    /// <c>WalHold</c>, dropping holds if necessary.
    /// </summary>
    /// <returns>
    /// True while retained segments are being removed for that reason. A shortage is then no cause for NOSPACE yet.
    /// </returns>
    public bool Reclaim()
    {
        // A busy member nearly always has spares, so they are checked against cached figures first.
        if (RetainedBytes == 0 && !_isReclaiming && (!HasSpares || _space.HasEnoughFreeSpace))
            return false;
        lock (_gate)
        {
            // Wait for the previous removal: the free space does not reflect it yet.
            if (_isReclaiming && _writer.IsReleasing)
                return true;
            _isReclaiming = false;
            bool hasSpares = HasSpares;
            if ((RetainedBytes == 0 && !hasSpares) || _space.FindLowWalSpace() is not { } shortage)
                return false;
            while (!hasSpares && _wal.Holds.ReleasableBytes == 0 && _wal.Holds.DropOldest() is { } hold)
            {
                Interlocked.Increment(ref _droppedHolds);
                _log.Warning(
                    "stopped retaining WAL entries for {Hold:l} because disk space is low: {Shortage:l}",
                    hold.Name, shortage.ToString());
            }

            _isReclaiming = true;
            _wal.HurryRelease();
            _writer.ReleaseUnheld();
            return true;
        }
    }

    public void Dispose() => _timer.Dispose();

    private void ReclaimPeriodically()
    {
        try
        {
            if (!Reclaim() && RetainedBytes > 0 && _wal.Holds.ReleasableBytes > 0)
                _writer.ReleaseUnheld();
            _wal.TrimSpares();
        }
        catch (IOException error)
        {
            _log.Warning("failed to check the free space of the WAL's volume: {Reason:l}", error.Message);
        }
    }
}
