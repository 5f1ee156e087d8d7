using System.Globalization;
using EtcdNet.Protocol.Otlp;
using Google.Protobuf;
using Prometheus;
using Gauge = EtcdNet.Protocol.Otlp.Gauge;
using Histogram = EtcdNet.Protocol.Otlp.Histogram;

namespace EtcdNet.Observability;

/// <summary>
/// Encodes the <c>/metrics</c> registry as OTLP metrics with the same names, labels and buckets, cumulative since
/// process start. It parses the scrape text, because prometheus-net has no other way to expose histogram buckets.
/// </summary>
internal sealed class MetricsEncoder(CollectorRegistry registry, Resource resource, DateTime startedUtc)
{
    /// <summary>The gRPC path of the collector's method that receives metrics.</summary>
    public const string Service = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export";

    private readonly RegistryReader _reader = new(registry);
    private readonly ulong _started = OtlpText.Nanoseconds(startedUtc);

    /// <summary>Encodes the current values as one export request.</summary>
    public async Task<IMessage> EncodeAsync(DateTime nowUtc)
    {
        ulong now = OtlpText.Nanoseconds(nowUtc);
        var scope = new ScopeMetrics { Scope = OtlpText.Scope };
        await _reader.ReadAsync(family => scope.Metrics.Add(Encode(family.Lines, now))).ConfigureAwait(false);
        return new ExportMetricsServiceRequest { ResourceMetrics = { new ResourceMetrics { Resource = resource, ScopeMetrics = { scope } } } };
    }

    private Metric Encode(string[] lines, ulong now)
    {
        // A family starts with the lines "# HELP name text" and "# TYPE name type". Its samples follow.
        string[] help = lines[0].Split(' ', 4);
        IEnumerable<MetricSample> samples = lines.Skip(2).Select(MetricSample.Parse);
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

    private static NumberDataPoint NumberPoint(MetricSample sample, ulong now, ulong started)
    {
        var point = new NumberDataPoint { StartTimeUnixNano = started, TimeUnixNano = now, AsDouble = sample.Value };
        point.Attributes.AddRange(Attributes(sample));
        return point;
    }

    /// <summary>Parses histogram series. Each has its sum, its count, then its cumulative buckets.</summary>
    private void AddHistogramPoints(Metric metric, IEnumerable<MetricSample> samples, ulong now)
    {
        var point = new HistogramDataPoint();
        foreach (MetricSample sample in samples)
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
                if (sample.Labels[^1].Value != "+Inf")
                    point.ExplicitBounds.Add(double.Parse(sample.Labels[^1].Value, CultureInfo.InvariantCulture));
            }
        }
    }

    private static IEnumerable<KeyValue> Attributes(MetricSample sample) =>
        sample.Labels.Select(static label => OtlpText.Attribute(label.Name, label.Value));
}
