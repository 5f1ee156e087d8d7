namespace EtcdNet.Transport.Connections;

/// <summary>
/// Enforces grpc-go's limit on client pings. The third ping that comes too early, with no headers or data from the
/// server in between, closes the connection. Without open streams the minimum interval is two hours, unless such pings
/// are permitted. Used only by the connection's reading side.
/// </summary>
/// <remarks>
/// etcd serves a port with grpc-go's own transport only if it has no TLS or only gRPC. On its other ports, clients may
/// ping as they like, so only a flood closes a connection there.
/// </remarks>
internal sealed class PingPolicy(GrpcServerOptions options, ConnectionState connection)
{
    /// <summary>The debug data of the GOAWAY frame. Clients slow their pings down when they read it.</summary>
    public const string TooManyPings = "too_many_pings";

    private const int MaxStrikes = 2;
    private static readonly TimeSpan MinTimeWithoutStream = TimeSpan.FromHours(2);
    private const int PingsPerSecondMax = 1000;
    private readonly bool _isStrict = connection.ServesGrpc && (connection.IsCleartext || !connection.ServesHttp);
    private long? _lastPingAt;
    private int _strikes;

    /// <summary>Records a ping. Returns true if it exceeds the limit.</summary>
    public bool PingArrived()
    {
        long now = options.TimeProvider.GetTimestamp();
        var since = _lastPingAt is { } last ? options.TimeProvider.GetElapsedTime(last, now) : TimeSpan.MaxValue;
        bool isForgiven = connection.TakeServerSent() || (!_isStrict && since >= TimeSpan.FromSeconds(1));
        // Without the strict limit, the strikes are the pings within a second after the last one that was forgiven.
        if (_isStrict || isForgiven)
            _lastPingAt = now;
        if (isForgiven)
        {
            _strikes = 0;
            return false;
        }
        if (!_isStrict)
            return ++_strikes >= PingsPerSecondMax;

        bool idle = connection.OpenStreams == 0 && !options.KeepalivePermitWithoutStream;
        if (since < (idle ? MinTimeWithoutStream : options.KeepaliveMinTime))
            _strikes++;
        return _strikes > MaxStrikes;
    }
}
