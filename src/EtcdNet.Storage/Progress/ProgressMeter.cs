namespace EtcdNet.Storage.Progress;

/// <summary>
/// Tracks a long operation as a sequence of named phases. One thread at a time reports, which costs a memory write.
/// Observers read <see cref="Current"/> from any thread, at their own pace.
/// </summary>
public sealed class ProgressMeter
{
    private volatile ProgressPhase? _current;

    /// <summary>Raised on the reporting thread after a phase has begun or ended.</summary>
    public event Action? PhaseChanged;

    /// <summary>The phase in progress, or null if there is none.</summary>
    public ProgressPhase? Current => IsFinished ? null : _current;

    /// <summary>Whether the phase that <see cref="BeginLast"/> began has reached its total.</summary>
    public bool IsFinished => _current is { IsLast: true } phase && phase.Done >= phase.Total;

    /// <summary>Ends the current phase and begins another.</summary>
    /// <param name="name">What the operation is doing, in lower case, such as "reading the WAL".</param>
    /// <param name="total">The most bytes that the phase will process, or 0 if that is unknown.</param>
    public void Begin(string name, long total = 0) => Change(new ProgressPhase(name, total, null));

    /// <summary>Begins a final phase that runs on another thread and does not report.</summary>
    /// <param name="name">What the operation is doing.</param>
    /// <param name="total">The number of bytes at which the operation is finished.</param>
    /// <param name="readDone">Returns the bytes processed so far. It must be thread-safe.</param>
    public void BeginLast(string name, long total, Func<long> readDone) =>
        Change(new ProgressPhase(name, total, readDone));

    /// <summary>Ends the current phase.</summary>
    public void End() => Change(null);

    /// <summary>Sets the number of bytes that the current phase has processed.</summary>
    public void Report(long done) => _current?.Report(done);

    /// <summary>Adds to the number of bytes that the current phase has processed.</summary>
    public void Add(long bytes)
    {
        if (_current is { } phase)
            phase.Report(phase.Done + bytes);
    }

    private void Change(ProgressPhase? phase)
    {
        _current = phase;
        PhaseChanged?.Invoke();
    }
}
