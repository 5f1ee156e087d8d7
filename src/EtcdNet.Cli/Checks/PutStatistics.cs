namespace EtcdNet.Cli.Checks;

/// <summary>The outcomes of the puts of a check. Adding is thread-safe, and reading is for after the load.</summary>
internal sealed class PutStatistics
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, long> _errors = new(StringComparer.Ordinal);
    private double _sum;
    private double _sumOfSquares;
    private long _finished;

    /// <summary>The number of puts that have succeeded or failed. It can be read during the load.</summary>
    public long Finished => Interlocked.Read(ref _finished);

    public long Succeeded { get; private set; }

    /// <summary>The latency of the slowest successful put, in seconds.</summary>
    public double Slowest { get; private set; }

    /// <summary>The standard deviation of the successful puts' latencies, in seconds; NaN if there are none.</summary>
    public double Deviation => Math.Sqrt(Math.Max(0, (_sumOfSquares / Succeeded) - Math.Pow(_sum / Succeeded, 2)));

    /// <summary>How often each error occurred.</summary>
    public IReadOnlyDictionary<string, long> Errors => _errors;

    public void AddSuccess(TimeSpan latency)
    {
        double seconds = latency.TotalSeconds;
        lock (_lock)
        {
            Succeeded++;
            Slowest = Math.Max(Slowest, seconds);
            _sum += seconds;
            _sumOfSquares += seconds * seconds;
        }
        Interlocked.Increment(ref _finished);
    }

    public void AddFailure(string error)
    {
        lock (_lock)
            _errors[error] = _errors.GetValueOrDefault(error) + 1;
        Interlocked.Increment(ref _finished);
    }
}
