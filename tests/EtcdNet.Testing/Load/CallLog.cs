using System.Diagnostics;
using EtcdNet.Protocol;

namespace EtcdNet.Testing.Load;

/// <summary>What clients experienced. Times are <see cref="Stopwatch"/> timestamps. Thread-safe.</summary>
public sealed class CallLog
{
    private readonly Lock _gate = new();
    private readonly List<(long Start, long End)> _disruptions = [];
    private readonly Dictionary<string, List<long>> _successes = [];
    private readonly List<string> _notes = [];
    private long _lastFailure;
    private int _rejections;

    /// <summary>The time after which a call or an event is overly slow.</summary>
    public static TimeSpan SlowLimit { get; } = TimeSpan.FromSeconds(1);

    /// <summary>When the last failed call ended, or 0.</summary>
    public long LastFailure => Interlocked.Read(ref _lastFailure);

    /// <summary>The number of attempts and streams that members ended with an error other than a timeout.</summary>
    public int Rejections => Volatile.Read(ref _rejections);

    /// <summary>Everything unusual, with the time of day, for comparison with the members' logs.</summary>
    public string[] Notes
    {
        get
        {
            lock (_gate)
                return [.. _notes];
        }
    }

    /// <summary>Adds a line to <see cref="Notes"/>.</summary>
    public void Note(string text)
    {
        lock (_gate)
            _notes.Add($"{DateTime.UtcNow:HH:mm:ss.fff} {text}");
    }

    /// <summary>Records a rejected attempt or stream.</summary>
    public void Rejected(string text)
    {
        Interlocked.Increment(ref _rejections);
        Note(text);
    }

    /// <summary>Records a call that has just ended.</summary>
    public void Ended(string client, long start, GrpcStatus status, string detail)
    {
        long end = Stopwatch.GetTimestamp();
        TimeSpan took = Stopwatch.GetElapsedTime(start, end);
        lock (_gate)
        {
            if (status != GrpcStatus.OK)
                Interlocked.Exchange(ref _lastFailure, Math.Max(end, _lastFailure));
            else if (!_successes.TryAdd(client, [start]))
                _successes[client].Add(start);
            if (status == GrpcStatus.OK && took <= SlowLimit)
                return;
            _disruptions.Add((start, end));
        }

        Note($"{client}: {status} after {took.TotalSeconds:0.00} s: {detail}");
    }

    /// <summary>Records an event that arrived overly long after its write was acknowledged.</summary>
    public void Delayed(long acknowledged, long arrived)
    {
        lock (_gate)
            _disruptions.Add((acknowledged, arrived));
    }

    /// <summary>Counts the successful calls that a client started after a time.</summary>
    public int SuccessesSince(string client, long time)
    {
        lock (_gate)
            return _successes.GetValueOrDefault(client)?.Count(start => start > time) ?? 0;
    }

    /// <summary>
    /// Returns the part of a fault from the first to the last failed call, overly slow call or delayed event, and
    /// whether it reaches the fault's last second. What overlaps the end of the fault counts only if it was overly slow
    /// by then, so that a disturbance caused by the repair does not count.
    /// </summary>
    public (TimeSpan Length, bool IsUnfinished) Outage(long start, long end)
    {
        lock (_gate)
        {
            var during = _disruptions.FindAll(entry =>
                entry.End > start && (entry.End <= end || Stopwatch.GetElapsedTime(entry.Start, end) > SlowLimit));
            if (during.Count == 0)
                return (TimeSpan.Zero, false);
            long first = Math.Max(start, during.Min(static entry => entry.Start));
            long last = Math.Min(end, during.Max(static entry => entry.End));
            return (Stopwatch.GetElapsedTime(first, last), Stopwatch.GetElapsedTime(last, end) <= SlowLimit);
        }
    }
}
