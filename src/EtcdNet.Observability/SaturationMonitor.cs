using EtcdNet.Core.Metrics;
using EtcdNet.Platform;
using Prometheus;
using Serilog;

namespace EtcdNet.Observability;

/// <summary>
/// Reports when requests queue because the member lacks CPU time. It measures how long threads with work wait for a
/// CPU. Unlike the CPU use, that also reveals a CPU limit and other busy processes, and unlike the latency, it ignores
/// slow disks and links.
/// </summary>
internal sealed class SaturationMonitor : IDisposable
{
    internal static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>How many more intervals must contradict the state than confirm it before it changes.</summary>
    internal const int IntervalsToChange = 5;

    private const string Remedies =
        "give it more cores or a higher CPU limit; move watchers and serializable reads to replicas";

    private readonly Func<CpuInterval> _take;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly Counter _waiting;
    private readonly Gauge _saturated;
    private readonly Lock _gate = new();
    private readonly IDisposable _timer;
    private long _checkedAt;
    private int _contradictions;

    /// <param name="take">Returns the times of all threads since its previous call.</param>
    /// <param name="registry">Receives the metrics.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The log.</param>
    public SaturationMonitor(Func<CpuInterval> take, CollectorRegistry registry, TimeProvider time, ILogger log)
    {
        (_take, _time, _log) = (take, time, log.ForContext<SaturationMonitor>());
        _waiting = registry.Factory().CreateCounter(
            "etcdnet_cpu_wait_seconds_total", "Time that threads with work have waited for a CPU, summed over all.");
        _saturated = registry.Factory().CreateGauge(
            "etcdnet_server_cpu_saturated", "1 while requests queue because the member lacks CPU time.");
        TryTake();
        _checkedAt = time.GetTimestamp();
        _timer = time.CreateTimer(_ => Check(), null, Interval, Interval);
    }

    /// <summary>Starts to monitor this process. Returns null if the kernel lacks the statistics.</summary>
    public static SaturationMonitor? Start(CollectorRegistry registry, TimeProvider time, ILogger log) =>
        CpuTimes.AreAvailable ? new(new CpuTimes().Take, registry, time, log) : null;

    public void Dispose() => _timer.Dispose();

    /// <summary>Returns at least 1 for a saturated member. The arguments are average numbers of threads.</summary>
    private static double Pressure(double running, double waiting) =>
        // With many running threads, some wait even beside idle CPUs. But a delayed pool gets only a few more
        // threads than there are CPUs.
        waiting / Math.Clamp(running / 2, 1, ThreadPoolWatchdog.SpareThreads - 2);

    private void Check()
    {
        lock (_gate)
        {
            // A late timer can be followed at once by the next one.
            TimeSpan elapsed = _time.GetElapsedTime(_checkedAt);
            if (elapsed < Interval / 2 || TryTake() is not var (running, waiting))
                return;
            _checkedAt = _time.GetTimestamp();
            _waiting.Inc(waiting.TotalSeconds);
            double pressure = Pressure(running / elapsed, waiting / elapsed);
            bool isSaturated = _saturated.Value > 0;
            // The end has a lower threshold, so that a load near the limit causes only one warning.
            bool contradicts = isSaturated ? pressure < 0.5 : pressure >= 1;
            _contradictions = Math.Max(0, _contradictions + (contradicts ? 1 : -1));
            if (_contradictions < IntervalsToChange)
                return;
            _contradictions = 0;
            if (isSaturated)
            {
                _log.Information("member has enough CPU time again");
            }
            else
            {
                _log.ForContext("cores-used", Math.Round(running / elapsed, 2))
                    .ForContext("waiting-threads", Math.Round(waiting / elapsed, 2)).ForContext("remedy", Remedies)
                    .Warning("member lacks CPU time; requests are queuing");
            }
            _saturated.Set(isSaturated ? 0 : 1);
        }
    }

    private CpuInterval? TryTake()
    {
        try
        {
            return _take();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The process has no free file descriptor. The next check covers this interval too.
            return null;
        }
    }
}
