using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace EtcdNet.Grpc.Transport;

/// <summary>Kestrel's limits, set to what gRPC and etcd's clients need.</summary>
internal static class KestrelLimits
{
    private const int HeaderBytesMax = 256 * 1024;

    /// <summary>What a client may send on one stream before its handler reads.</summary>
    private const int StreamWindowBytes = 256 << 10;

    /// <summary>
    /// The same for all streams together. Kestrel returns this credit only for data that was read, so streams that
    /// are not read stall the connection once they hold half of it.
    /// </summary>
    private const int ConnectionWindowBytes = 64 << 20;

    /// <summary>Kestrel's default for the slowest request body that it accepts.</summary>
    private const int BodyBytesPerSecondMin = 240;

    /// <summary>Kestrel checks its timeouts once a second, and requires a longer grace period than that.</summary>
    private static readonly TimeSpan s_gracePeriodMin = TimeSpan.FromSeconds(1.1);

    /// <param name="limits">The limits to set.</param>
    /// <param name="options">The options of the host.</param>
    public static void Apply(KestrelServerLimits limits, GrpcServerOptions options)
    {
        // Streams of gRPC live for days, are silent for hours, and have message limits of their own.
        limits.MaxRequestBodySize = null;
        limits.MinRequestBodyDataRate = null;
        limits.MinResponseDataRate = null;
        limits.KeepAliveTimeout = TimeSpan.FromDays(1);
        limits.MaxRequestHeadersTotalSize = HeaderBytesMax;
        limits.MaxRequestHeaderCount = 1000;
        ApplyHttp2(limits.Http2, options);
        if (options.ReadTimeout is not { } timeout)
            return;
        limits.KeepAliveTimeout = timeout;
        limits.RequestHeadersTimeout = timeout;
        limits.MinRequestBodyDataRate =
            new MinDataRate(BodyBytesPerSecondMin, timeout > s_gracePeriodMin ? timeout : s_gracePeriodMin);
    }

    private static void ApplyHttp2(Http2Limits limits, GrpcServerOptions options)
    {
        limits.MaxRequestHeaderFieldSize = HeaderBytesMax;
        limits.MaxStreamsPerConnection = options.MaxConcurrentStreams;
        limits.InitialStreamWindowSize = StreamWindowBytes;
        limits.InitialConnectionWindowSize = ConnectionWindowBytes;
        limits.KeepAlivePingDelay = options.KeepaliveInterval == TimeSpan.Zero
            ? TimeSpan.MaxValue
            : AtLeastOneSecond(options.KeepaliveInterval);
        limits.KeepAlivePingTimeout = AtLeastOneSecond(options.KeepaliveTimeout);
    }

    private static TimeSpan AtLeastOneSecond(TimeSpan time) =>
        time < TimeSpan.FromSeconds(1) ? TimeSpan.FromSeconds(1) : time;
}
