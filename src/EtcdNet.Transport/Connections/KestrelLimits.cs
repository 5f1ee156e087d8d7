using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace EtcdNet.Transport.Connections;

/// <summary>Kestrel's limits, set to what gRPC and etcd's clients need.</summary>
internal static class KestrelLimits
{
    /// <summary>The maximum size of a request's headers.</summary>
    public const int HeaderBytesMax = 256 * 1024;

    /// <summary>The maximum number of a request's header fields.</summary>
    public const int HeaderCountMax = 1000;

    /// <summary>Kestrel's default for the slowest request body that it accepts.</summary>
    private const int BodyBytesPerSecondMin = 240;

    /// <summary>
    /// The shortest grace period for the minimum data rate of a request body. Kestrel checks its timeouts once a
    /// second, and requires a longer period than that.
    /// </summary>
    private static readonly TimeSpan s_gracePeriodMin = TimeSpan.FromSeconds(1.1);

    /// <param name="limits">The limits to set.</param>
    /// <param name="readTimeout">See <see cref="GrpcServerOptions.ReadTimeout"/>.</param>
    public static void Apply(KestrelServerLimits limits, TimeSpan? readTimeout)
    {
        // Lift the limits on body size and data rate: gRPC streams can stay open for days and be silent for hours, and
        // their messages have a separate size limit.
        limits.MaxRequestBodySize = null;
        limits.MinRequestBodyDataRate = null;
        limits.MinResponseDataRate = null;
        limits.KeepAliveTimeout = TimeSpan.FromDays(1);
        limits.MaxRequestHeadersTotalSize = HeaderBytesMax;
        limits.MaxRequestHeaderCount = HeaderCountMax;
        if (readTimeout is not { } timeout)
            return;
        limits.KeepAliveTimeout = timeout;
        limits.RequestHeadersTimeout = timeout;
        limits.MinRequestBodyDataRate =
            new MinDataRate(BodyBytesPerSecondMin, timeout > s_gracePeriodMin ? timeout : s_gracePeriodMin);
    }
}
