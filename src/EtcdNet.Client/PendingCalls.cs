using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// The unary calls in flight on a connection. One timer on the monotonic clock ends those that are overdue, which is
/// cheaper than a timer for each call.
/// </summary>
internal sealed class PendingCalls : IDisposable
{
    private const int StallMilliseconds = 1000;

    private static readonly TimeSpan s_tick = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly HashSet<Call> _calls = [];
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly Action _stalled;
    private readonly Action _drained;
    private Status? _closure;
    private bool _isTicking;

    /// <param name="time">The clock.</param>
    /// <param name="stalled">Is called repeatedly while a call has been waiting for over a second.</param>
    /// <param name="drained">Is called when the last call has ended after <see cref="Close"/>.</param>
    public PendingCalls(TimeProvider time, Action stalled, Action drained)
    {
        _time = time;
        _stalled = stalled;
        _drained = drained;
        _timer = time.CreateTimer(_ => Tick(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Registers a call before it starts.</summary>
    /// <exception cref="UnsentException">No more calls are accepted.</exception>
    public Call Add(TimeSpan timeout, bool isWrite)
    {
        var call = new Call(_time, isWrite) { Timeout = timeout };
        lock (_gate)
        {
            if (_closure is { } status)
                throw new UnsentException(status);
            _calls.Add(call);
            _isTicking = _isTicking || _timer.Change(s_tick, Timeout.InfiniteTimeSpan);
        }
        return call;
    }

    public void Remove(Call call)
    {
        lock (_gate)
            _calls.Remove(call);
    }

    /// <summary>Rejects new calls and ends the reads. Writes continue, so that their outcome is known.</summary>
    /// <param name="status">The error of the calls that this ends.</param>
    /// <param name="grace">How much longer writes may take; null for the rest of their timeout.</param>
    public void Close(Status status, TimeSpan? grace)
    {
        lock (_gate)
        {
            _closure ??= status;
            foreach (Call call in _calls.Where(call => !call.IsWrite || call.Age + grace < call.Timeout))
                (call.Timeout, call.Error) = (call.IsWrite ? call.Age + grace!.Value : TimeSpan.Zero, _closure.Value);
        }
        Tick();
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _closure ??= new Status(StatusCode.Cancelled, "the connection is closed");
            _timer.Dispose();
        }
    }

    private void Tick()
    {
        Call[] overdue;
        bool isStalled, isDrained;
        lock (_gate)
        {
            overdue = [.. _calls.Where(static call => call.Age >= call.Timeout)];
            isStalled = _closure is null && _calls.Any(static call => call.Age.TotalMilliseconds > StallMilliseconds);
            isDrained = _closure is not null && _calls.Count == 0;
            _isTicking = _calls.Count > 0 && _timer.Change(s_tick, Timeout.InfiniteTimeSpan);
        }
        foreach (Call call in overdue)
        {
            call.IsOverdue = true;
            call.Handle?.Dispose();
        }
        if (isStalled)
            _stalled();
        if (isDrained)
            _drained();
    }

    internal sealed class Call(TimeProvider time, bool isWrite)
    {
        private readonly long _startedAt = time.GetTimestamp();

        public bool IsWrite => isWrite;

        public TimeSpan Age => time.GetElapsedTime(_startedAt);

        public TimeSpan Timeout { get; set; }

        /// <summary>Cancels the call. If it is set late, the next tick uses it.</summary>
        public IDisposable? Handle { get; set; }

        public bool IsOverdue { get; set; }

        /// <summary>The result of the call if it is overdue.</summary>
        public Status Error { get; set; } = new(StatusCode.DeadlineExceeded, "no response in time");
    }
}
