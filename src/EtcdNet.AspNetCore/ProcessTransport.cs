using EtcdNet.AspNetCore.Configuration.Options;
using EtcdNet.AspNetCore.Platform;
using EtcdNet.Grpc;
using Serilog;

namespace EtcdNet.AspNetCore;

/// <summary>Selects the transport of the server process, and prepares the process for it.</summary>
internal static class ProcessTransport
{
    /// <summary>From this heap limit on, Kestrel holds about 15,000 connections without TLS.</summary>
    private const long SmallHeapBytes = 1L << 30;

    /// <summary>
    /// Returns the transport to use. Without TLS, a Kestrel connection needs more than twice the memory of an epoll
    /// connection, so a small member would turn away clients that it serves with epoll.
    /// </summary>
    public static GrpcTransport Select(EtcdOptions options, long heapLimit) =>
        options.HasExplicitTransport || heapLimit >= SmallHeapBytes
            || options.ListenClientUrls.All(static url => url.IsTls)
            ? options.Transport
            : GrpcTransport.Fastest;

    /// <summary>Returns the options with the selected transport.</summary>
    public static EtcdOptions Apply(EtcdOptions options, long heapLimit, ILogger log)
    {
        GrpcTransport transport = Select(options, heapLimit);
        if (transport != options.Transport)
        {
            log.ForContext(typeof(ProcessTransport)).Information(
                "using EtcdNet's own HTTP/2 server, which holds more connections without TLS in a heap below 1 GiB; "
                + "set --etcdnet-transport=kestrel to use that of ASP.NET Core");
        }
        // Kestrel shares the thread pool with handlers that block on disk reads.
        if (transport == GrpcTransport.Kestrel)
            ThreadPoolWatchdog.Start(options.Member.HeartbeatInterval);
        return options with { Transport = transport };
    }
}
