using EtcdNet.Core.Logging;
using EtcdNet.Storage.Progress;
using Serilog;

namespace EtcdNet.Observability;

/// <summary>
/// Logs the progress of a member's recovery after every five seconds of work, so a quick startup logs nothing. Its
/// timer stops when the recovery is finished.
/// </summary>
internal sealed class RecoveryLog : IDisposable
{
    private const int SecondsPerLine = 5;

    private readonly ProgressMeter _progress;
    private readonly ILogger _log;
    private readonly ITimer _timer;
    private int _busySeconds;

    public RecoveryLog(ProgressMeter progress, TimeProvider time, ILogger log)
    {
        _progress = progress;
        _log = log;
        _timer = time.CreateTimer(_ => Tick(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _timer.Change(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));
    }

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    private void Tick()
    {
        if (_progress.IsFinished)
            _timer.Dispose();
        else if (_progress.Current is not { } phase)
            Volatile.Write(ref _busySeconds, 0);
        else if (Interlocked.Increment(ref _busySeconds) % SecondsPerLine == 0)
            Write(phase);
    }

    private void Write(ProgressPhase phase)
    {
        ILogger line = _log.ForContext<RecoveryLog>().With(("phase", phase.Name), ("done-bytes", phase.Done));
        if (phase.Total > 0)
            line = line.With(("total-bytes", phase.Total));
        line.Information("recovery in progress");
    }
}
