namespace EtcdNet.Grpc.Tests;

/// <summary>The transport under test: the one that <c>ETCDNET_TRANSPORT</c> names, or else Kestrel.</summary>
internal static class TestTransport
{
#if EPOLL_ONLY
    private static readonly string? s_name = "epoll";
#else
    private static readonly string? s_name = Environment.GetEnvironmentVariable("ETCDNET_TRANSPORT");
#endif

    public static GrpcTransport Current { get; } = string.IsNullOrEmpty(s_name)
        ? GrpcTransport.Kestrel
        : GrpcTransport.Find(s_name) ?? throw new InvalidOperationException($"there is no transport named {s_name}");

    /// <summary>The default options with the transport under test.</summary>
    public static GrpcServerOptions Options { get; } = new() { Transport = Current };
}
