using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Logging;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using Prometheus;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Core.Metrics;

/// <summary>Records the apply duration per request type, and logs etcd's warning for slow requests.</summary>
internal sealed class ApplyMetrics(ServerMetrics metrics, TimeSpan slow, ILogger log) : IApplyObserver
{
    private readonly ILogger _log = log.ForContext<ApplyMetrics>();
    private readonly LogThrottle _warnings = new(TimeProvider.System);
    // Only the applier uses this cache, so it needs no lock.
    private readonly Dictionary<(string Operation, bool Success), Histogram.Child> _series = [];
    private ((string Operation, bool Success) Key, Histogram.Child Series) _last;
    private long _slowTotal;

    /// <summary>The number of slow applies. Thread-safe.</summary>
    public long SlowTotal => Interlocked.Read(ref _slowTotal);

    /// <inheritdoc/>
    public void Applied(InternalRaftRequest request, in ApplyResult result, TimeSpan took)
    {
        (string, bool) key = (RequestFormatter.Operation(request), result.Error is null);
        if (key != _last.Key)
            _last = (key, SeriesOf(key));
        _last.Series.Observe(took);
        if (result.Response is LeaseGrantResponse lease)
            metrics.Lease.LeaseTtl.Observe(lease.TTL);
        if (took >= slow)
            Warn(request, result, took);
    }

    /// <inheritdoc/>
    public void Committed(TimeSpan took) => metrics.Disk.BackendCommit.Observe(took);

    private Histogram.Child SeriesOf((string Operation, bool Success) key)
    {
        if (!_series.TryGetValue(key, out Histogram.Child? series))
            _series[key] = series = metrics.Consensus.ApplyDuration.WithLabels(key.Operation, key.Success ? "true" : "false", "v3");
        return series;
    }

    private void Warn(InternalRaftRequest request, in ApplyResult result, TimeSpan took)
    {
        Interlocked.Increment(ref _slowTotal);
        ILogger? line = _log.IsEnabled(LogEventLevel.Debug)
            ? _log
            : _warnings.Admit(_log, RequestFormatter.Operation(request));
        if (line is null)
            return;
        line = line.ForContext("took", took).ForContext("expected-duration", slow).ForContext("prefix", "")
            .ForContext("request", RequestFormatter.Of(request)).ForContext("response", result.Response is { } response ? $"size:{response.CalculateSize()}" : "");
        if (result.Error is { } error)
            line = line.ForContext("error", error.Message);
        line.Warning("apply request took too long");
    }
}
