namespace EtcdNet.Benchmarks.Kubernetes;

/// <summary>Latency histograms with a resolution of 2%, one for each second in which requests were due.</summary>
internal sealed class Latencies(int seconds)
{
    private const int Buckets = 1000;
    private const double Least = 0.01, Growth = 1.02;

    private readonly int[,] _counts = new int[seconds, Buckets];

    /// <summary>Records a request. Both times are seconds since the start of the run. Thread-safe.</summary>
    public void Add(double due, double completed) => Interlocked.Increment(ref _counts[
        (int)due, Math.Clamp((int)Math.Ceiling(Math.Log((completed - due) * 1000 / Least, Growth)), 0, Buckets - 1)]);

    /// <summary>Returns a quantile in milliseconds over a range of seconds, or NaN if nothing completed.</summary>
    public double Quantile(double share, Range range)
    {
        (int first, int length) = range.GetOffsetAndLength(seconds);
        long[] sums = [.. Enumerable.Range(0, Buckets)
            .Select(bucket => Enumerable.Range(first, length).Sum(second => (long)_counts[second, bucket]))];
        double rank = Math.Ceiling(sums.Sum() * share);
        return rank == 0 ? double.NaN : Least * Math.Pow(Growth, Array.FindIndex(sums, count => (rank -= count) <= 0));
    }
}
