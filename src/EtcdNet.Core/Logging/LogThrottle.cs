using Serilog;

namespace EtcdNet.Core.Logging;

/// <summary>
/// Limits a log message that a client or an overload can repeat. A cause that was logged in the previous window gets
/// only one line in the current one, which leaves room for other causes. Thread-safe.
/// </summary>
/// <param name="time">The clock.</param>
/// <param name="linesMax">The maximum number of lines per window.</param>
/// <param name="window">The length of a window, which begins with its first line.</param>
public sealed class LogThrottle(TimeProvider time, int linesMax, TimeSpan window)
{
    /// <summary>The usual number of lines per window.</summary>
    public const int DefaultLines = 20;

    /// <summary>The usual length of a window.</summary>
    public static readonly TimeSpan DefaultWindow = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private long? _windowStart;
    private int _lines;
    private long _omitted;
    private HashSet<string> _previousCauses = [];
    private HashSet<string> _causes = [];
    private ITimer? _summaryTimer;

    /// <summary>Creates a throttle with the usual window.</summary>
    public LogThrottle(TimeProvider time, int linesMax = DefaultLines) : this(time, linesMax, DefaultWindow)
    {
    }

    /// <summary>Receives the number of omitted lines if no line has reported it within two windows.</summary>
    public Action<long>? Summary { get; init; }

    /// <summary>
    /// Returns the logger for one line, or null if the line is omitted. The logger adds the field <c>omitted</c> if
    /// lines were omitted since the previous one.
    /// </summary>
    public ILogger? Admit(ILogger log, string cause = "") =>
        !TryAdmit(cause, out long omitted) ? null : omitted > 0 ? log.ForContext("omitted", omitted) : log;

    /// <summary>Decides whether a line is written, without calling a logger.</summary>
    /// <param name="cause">What distinguishes the line from repetitions; null to apply only the overall limit.</param>
    /// <param name="omitted">If the line is admitted, the number of lines that were omitted before it.</param>
    public bool TryAdmit(string? cause, out long omitted)
    {
        lock (_gate)
        {
            TimeSpan elapsed = _windowStart is { } start ? time.GetElapsedTime(start) : TimeSpan.MaxValue;
            if (elapsed >= window)
            {
                (_previousCauses, _causes) = (elapsed < 2 * window ? _causes : [], []);
                (_windowStart, _lines) = (time.GetTimestamp(), 0);
            }
            if (_lines >= linesMax || (cause is not null && !_causes.Add(cause) && _previousCauses.Contains(cause)))
            {
                if (++_omitted == 1 && Summary is not null)
                    _summaryTimer = time.CreateTimer(_ => Summarize(), null, 2 * window, Timeout.InfiniteTimeSpan);
                omitted = 0;
                return false;
            }
            _lines++;
            omitted = TakeOmitted();
            return true;
        }
    }

    private void Summarize()
    {
        long omitted;
        lock (_gate)
            omitted = TakeOmitted();
        if (omitted > 0)
            Summary!(omitted);
    }

    private long TakeOmitted()
    {
        _summaryTimer?.Dispose();
        long omitted = _omitted;
        (_summaryTimer, _omitted) = (null, 0);
        return omitted;
    }
}
