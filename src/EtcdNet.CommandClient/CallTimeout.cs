using EtcdNet.Runtime;
using Grpc.Core;

namespace EtcdNet.CommandClient;

/// <summary>
/// Limits the duration of a gRPC call. The gRPC client takes a date as the deadline and keeps waiting for it if the
/// clock is set back, so a timer cancels a call that outlasts its timeout.
/// </summary>
internal sealed class CallTimeout : IDisposable
{
    // Lets the deadline end the call first, because its error names the cause.
    private static readonly TimeSpan s_grace = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_timerMax = TimeSpan.FromDays(49);

    private readonly CancellationTokenSource _timer;
    private readonly CancellationTokenSource _either;
    private readonly DateTime? _deadline;

    /// <param name="timeout">The limit, which starts now; null for none.</param>
    /// <param name="time">The clock.</param>
    /// <param name="cancellation">Cancels the call earlier.</param>
    public CallTimeout(TimeSpan? timeout, TimeProvider time, CancellationToken cancellation)
    {
        _deadline = WallClock.Now(time).UtcDateTime + timeout;
        _timer = timeout is { } limit && limit < s_timerMax
            ? new CancellationTokenSource(s_grace + (limit > TimeSpan.Zero ? limit : TimeSpan.Zero), time)
            : new CancellationTokenSource();
        _either = CancellationTokenSource.CreateLinkedTokenSource(_timer.Token, cancellation);
    }

    /// <summary>Returns the options of the call.</summary>
    public CallOptions Options(Metadata headers) => new(headers, _deadline, _either.Token);

    /// <inheritdoc/>
    public void Dispose()
    {
        _either.Dispose();
        _timer.Dispose();
    }
}
