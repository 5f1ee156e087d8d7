namespace EtcdNet.Benchmarks.Kubernetes;

/// <summary>Latency histograms, one for each second in which requests were due. Not thread-safe.</summary>
internal sealed class Latencies(int seconds)
{
    private readonly Dictionary<double, long>[] _counts =
        [.. Enumerable.Range(0, seconds).Select(static _ => new Dictionary<double, long>())];

    public void Add(int second, double milliseconds, long count) =>
        _counts[second][milliseconds] = _counts[second].GetValueOrDefault(milliseconds) + count;

    /// <summary>Returns a quantile in milliseconds over a range of seconds, or NaN if nothing completed.</summary>
    public double Quantile(double share, Range range)
    {
        KeyValuePair<double, long>[] buckets =
            [.. _counts[range].SelectMany(static second => second).OrderBy(static bucket => bucket.Key)];
        double rank = Math.Ceiling(buckets.Sum(static bucket => bucket.Value) * share);
        return rank == 0 ? double.NaN : Array.Find(buckets, bucket => (rank -= bucket.Value) <= 0).Key;
    }
}
