namespace EtcdNet.Storage.Progress;

/// <summary>One phase of a <see cref="ProgressMeter"/>. Any thread may read it.</summary>
public sealed class ProgressPhase
{
    private readonly Func<long>? _readDone;
    private long _done;

    internal ProgressPhase(string name, long total, Func<long>? readDone)
    {
        Name = name;
        Total = Math.Max(0, total);
        _readDone = readDone;
    }

    /// <summary>What the operation is doing, in lower case.</summary>
    public string Name { get; }

    /// <summary>The most bytes that the phase will process, or 0 if that is unknown.</summary>
    public long Total { get; }

    /// <summary>The bytes processed so far. It never exceeds a known <see cref="Total"/>.</summary>
    public long Done => _readDone?.Invoke() ?? Volatile.Read(ref _done);

    internal bool IsLast => _readDone is not null;

    internal void Report(long done) => Volatile.Write(ref _done, Total > 0 ? Math.Min(done, Total) : done);
}
