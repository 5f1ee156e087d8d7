using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace EtcdNet.Grpc.Transport;

/// <summary>Kestrel's limits, set to what gRPC and etcd's clients need.</summary>
internal static class KestrelLimits
{
    private const int HeaderBytesMax = 256 * 1024;

    /// <summary>Kestrel's default for the slowest request body that it accepts.</summary>
    private const int BodyBytesPerSecondMin = 240;

    /// <summary>Kestrel checks its timeouts once a second, and requires a longer grace period than that.</summary>
    private static readonly TimeSpan s_gracePeriodMin = TimeSpan.FromSeconds(1.1);

    /// <param name="limits">The limits to set.</param>
    /// <param name="readTimeout">See <see cref="GrpcServerOptions.ReadTimeout"/>.</param>
    public static void Apply(KestrelServerLimits limits, TimeSpan? readTimeout)
    {
        // Streams of gRPC live for days, are silent for hours, and have message limits of their own.
        limits.MaxRequestBodySize = null;
        limits.MinRequestBodyDataRate = null;
        limits.MinResponseDataRate = null;
        limits.KeepAliveTimeout = TimeSpan.FromDays(1);
        limits.MaxRequestHeadersTotalSize = HeaderBytesMax;
        limits.MaxRequestHeaderCount = 1000;
        if (readTimeout is not { } timeout)
            return;
        limits.KeepAliveTimeout = timeout;
        limits.RequestHeadersTimeout = timeout;
        limits.MinRequestBodyDataRate =
            new MinDataRate(BodyBytesPerSecondMin, timeout > s_gracePeriodMin ? timeout : s_gracePeriodMin);
    }
}
