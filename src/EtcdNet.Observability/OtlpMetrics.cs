using System.Diagnostics;
using System.Globalization;
using EtcdNet.Configuration;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Otlp;
using EtcdNet.Runtime;
using Google.Protobuf;
using Prometheus;
using Gauge = EtcdNet.Protocol.Otlp.Gauge;
using Histogram = EtcdNet.Protocol.Otlp.Histogram;

namespace EtcdNet.Observability;

/// <summary>
/// Exports the <c>/metrics</c> registry periodically, with the same names, labels and buckets, cumulative since process
/// start. OpenTelemetry's exporter cannot do this, because it takes no histograms that are already aggregated.
/// </summary>
internal sealed class OtlpMetrics
{
    private readonly ulong _started = Nanoseconds(Process.GetCurrentProcess().StartTime);
    private readonly Resource _resource;
    private readonly Func<Task> _stop;
    private volatile RegistryReader? _reader;

    public OtlpMetrics(OpenTelemetry.Resources.Resource resource, OtlpCollector collector, TimeSpan interval)
    {
        _resource = new() { Attributes = { resource.Attributes.Select(pair => Attribute(pair.Key, $"{pair.Value}")) } };
        var timer = new PeriodicTimer(interval);
        Task running = RunAsync(timer, collector);
        _stop = () =>
        {
            timer.Dispose();
            return running;
        };
    }

    /// <summary>Selects the metrics that are exported from now on.</summary>
    public void Attach(CollectorRegistry registry) => _reader = new RegistryReader(registry);

    /// <summary>Completes after a last export.</summary>
    public Task StopAsync() => _stop();

    private static ulong Nanoseconds(DateTimeOffset time) =>
        (ulong)WallClock.Between(DateTimeOffset.UnixEpoch, time).Ticks * TimeSpan.NanosecondsPerTick;

    // A failed export is not repeated, because the next one includes its counts.
    private async Task RunAsync(PeriodicTimer timer, OtlpCollector collector)
    {
        for (bool more = true; more;)
        {
            more = await timer.WaitForNextTickAsync().ConfigureAwait(false);
            if (_reader is not { } reader)
                continue;
            ulong now = Nanoseconds(WallClock.Now());
            var scope = new ScopeMetrics { Scope = new() { Name = OtlpExport.Scope, Version = Versions.EtcdNet } };
            await reader.ReadAsync(family => scope.Metrics.Add(Encode(family.Lines, now))).ConfigureAwait(false);
            var request = new ExportMetricsServiceRequest();
            request.ResourceMetrics.Add(new ResourceMetrics { Resource = _resource, ScopeMetrics = { scope } });
            string? failure = await collector.SendAsync(request.ToByteArray()).ConfigureAwait(false);
            collector.Report(1, failure is null, () => failure!);
        }
    }

    private Metric Encode(string[] lines, ulong now)
    {
        // A family starts with the lines "# HELP name text" and "# TYPE name type". Its samples follow.
        string[] help = lines[0].Split(' ', 4);
        IEnumerable<MetricValue> samples = lines.Select(static line => MetricValue.Parse(line)).OfType<MetricValue>();
        var metric = new Metric { Name = help[2], Description = help[3] };
        switch (lines[1].Split(' ')[3])
        {
            case "histogram":
                metric.Histogram = new Histogram { AggregationTemporality = AggregationTemporality.Cumulative };
                AddHistogramPoints(metric, samples, now);
                break;
            case "counter":
                metric.Sum = new Sum { AggregationTemporality = AggregationTemporality.Cumulative, IsMonotonic = true };
                metric.Sum.DataPoints.AddRange(samples.Select(sample => NumberPoint(sample, now, _started)));
                break;
            default:
                metric.Gauge = new Gauge();
                metric.Gauge.DataPoints.AddRange(samples.Select(sample => NumberPoint(sample, now, 0)));
                break;
        }
        return metric;
    }

    private static NumberDataPoint NumberPoint(MetricValue sample, ulong now, ulong started)
    {
        var point = new NumberDataPoint { StartTimeUnixNano = started, TimeUnixNano = now, AsDouble = sample.Value };
        point.Attributes.AddRange(Attributes(sample));
        return point;
    }

    /// <summary>Parses histogram series. Each has its sum, its count, then its cumulative buckets.</summary>
    private void AddHistogramPoints(Metric metric, IEnumerable<MetricValue> samples, ulong now)
    {
        var point = new HistogramDataPoint();
        foreach (MetricValue sample in samples)
        {
            if (sample.Name.EndsWith("_sum", StringComparison.Ordinal))
            {
                point = new HistogramDataPoint { StartTimeUnixNano = _started, TimeUnixNano = now, Sum = sample.Value };
                point.Attributes.AddRange(Attributes(sample));
                metric.Histogram.DataPoints.Add(point);
            }
            else if (sample.Name.EndsWith("_bucket", StringComparison.Ordinal))
            {
                // Derive the count from the buckets, because an observation during the scrape can make the count line
                // disagree.
                point.BucketCounts.Add((ulong)sample.Value - point.Count);
                point.Count = (ulong)sample.Value;
                if (sample.Label("le") != "+Inf")
                    point.ExplicitBounds.Add(double.Parse(sample.Label("le"), CultureInfo.InvariantCulture));
            }
        }
    }

    private static IEnumerable<KeyValue> Attributes(MetricValue sample) =>
        sample.Labels.Select(static label => Attribute(label.Key, label.Value));

    private static KeyValue Attribute(string name, string text) =>
        new() { Key = name, Value = new() { StringValue = text } };
}
