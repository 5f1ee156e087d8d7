using System.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Compaction;

/// <summary>
/// One defragmentation pass over the store. It writes a checkpoint, because only checkpointed data can be collected,
/// removes the dead records, and writes further checkpoints to release the files. On a nearly full disk it also
/// releases files during the pass. Runs on the applier's thread.
/// </summary>
/// <param name="collector">Reclaims the space.</param>
/// <param name="pace">Limits the duration of a slice.</param>
/// <param name="beginCheckpoint">
/// Starts a checkpoint, or returns false if it cannot. <see cref="Step"/> must be called again afterwards.
/// </param>
internal sealed class Defragmentation(StoreCollector collector, MaintenanceThrottle pace, Func<bool> beginCheckpoint)
{
    // Less dead space than this does not justify rewriting the store.
    private const long DeadBytesMin = 4096;
    private const int DeadShareMin = 1024;

    private readonly TaskCompletionSource _done = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly long _started = Stopwatch.GetTimestamp();
    private long _bytesLeft = -1;
    private bool _isPadded;

    /// <summary>Completes when the pass is over.</summary>
    public Task Done => _done.Task;

    /// <summary>The time since the defragmentation was requested.</summary>
    public TimeSpan Elapsed => Stopwatch.GetElapsedTime(_started);

    /// <summary>
    /// Runs one slice, and returns false when the pass is over. Do not call during a checkpoint or a compaction.
    /// </summary>
    public bool Step()
    {
        if (_bytesLeft < 0)
            return Begin();
        if (_bytesLeft > 0 && !collector.MayMove)
            return (collector.CheckpointsDue > 0 && beginCheckpoint()) || Fail();
        if (_bytesLeft > 0 && !_isPadded)
            return Pad();
        if (_bytesLeft > 0)
        {
            long scanned = collector.Collect(pace);
            _bytesLeft = scanned == 0 ? 0 : Math.Max(0, _bytesLeft - scanned);
            return true;
        }

        return (collector.CheckpointsDue > 0 && beginCheckpoint()) || Finish();
    }

    /// <summary>Fails the pass because the member is stopping.</summary>
    public void Abandon() => _done.TrySetException(EtcdError.Stopped.ToException());

    private bool Begin()
    {
        _bytesLeft = 0;
        if (!collector.HasRoom)
            collector.ReleaseAll();
        if (collector.DeadBytes < Math.Max(DeadBytesMin, collector.SizeBytes / DeadShareMin))
            return true;
        // Request checkpoints that release the WAL, because moving records may need the disk space that it occupies.
        collector.ReleaseAll();
        _bytesLeft = collector.SizeBytes;
        return true;
    }

    // The padding is as large as a page, so it needs disk space just as moving records does.
    private bool Pad()
    {
        _isPadded = true;
        collector.ReleaseAll();
        collector.EndPage();
        _bytesLeft = collector.SizeBytes;
        return beginCheckpoint() || Fail();
    }

    private bool Finish()
    {
        _done.TrySetResult();
        return false;
    }

    private bool Fail()
    {
        _done.TrySetException(new EtcdException(GrpcStatus.Unknown, "etcdserver: no space left on device to defragment the store; free some space and try again"));
        return false;
    }
}
