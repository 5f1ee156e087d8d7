using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>Bucket boundaries for histograms.</summary>
public static class Buckets
{
    /// <summary>The defaults of the Prometheus Go client, used by grpc_server_handling_seconds.</summary>
    public static readonly HistogramConfiguration Default = new() { Buckets = [.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10] };

    /// <summary>1 ms to 8.192 s; nearly all of etcd's disk metrics.</summary>
    public static readonly HistogramConfiguration Disk = Exponential(0.001, 2, 14);

    /// <summary>0.1 ms to 52.4288 s; used for the durations of applies and range reads.</summary>
    public static readonly HistogramConfiguration Request = Exponential(0.0001, 2, 20);

    /// <summary>Creates <paramref name="count"/> buckets whose bounds grow by <paramref name="factor"/>.</summary>
    public static HistogramConfiguration Exponential(double start, double factor, int count) =>
        new() { Buckets = Histogram.ExponentialBuckets(start, factor, count) };
}
