namespace EtcdNet.Grpc.Transport;

/// <summary>
/// How often a client may ping, by grpc-go's rule: the third ping in a row that comes too early after the one before it,
/// with nothing sent by the server in between, ends the connection. With no stream open two hours is "too early" unless
/// pings without streams are permitted. Used by the connection's reading side only.
/// </summary>
internal sealed class PingPolicy(GrpcServerOptions options, ConnectionState connection)
{
    /// <summary>The debug data of the GOAWAY frame. Clients slow their pings down when they read it.</summary>
    public const string TooManyPings = "too_many_pings";

    private const int MaxStrikes = 2;
    private static readonly TimeSpan MinTimeWithoutStream = TimeSpan.FromHours(2);
    private long? _lastPingAt;
    private int _strikes;

    /// <summary>Notes a ping; true when it is one too many.</summary>
    public bool PingArrived()
    {
        long now = options.TimeProvider.GetTimestamp();
        var since = _lastPingAt is { } last ? options.TimeProvider.GetElapsedTime(last, now) : TimeSpan.MaxValue;
        _lastPingAt = now;
        if (connection.TakeServerSent())
        {
            _strikes = 0;
            return false;
        }

        bool idle = connection.OpenStreams == 0 && !options.KeepalivePermitWithoutStream;
        if (since < (idle ? MinTimeWithoutStream : options.KeepaliveMinTime))
            _strikes++;
        return _strikes > MaxStrikes;
    }
}
