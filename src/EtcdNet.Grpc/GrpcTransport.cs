using EtcdNet.Grpc.Transport;
using EtcdNet.Grpc.Transport.Kestrel;

namespace EtcdNet.Grpc;

/// <summary>An implementation of sockets and HTTP/2. TLS and HTTP/1.1 are Kestrel's in all of them.</summary>
public abstract class GrpcTransport
{
    private protected GrpcTransport(string name) => Name = name;

    /// <summary>Kestrel's own sockets and HTTP/2, which work on every system.</summary>
    public static GrpcTransport Kestrel { get; } = new KestrelTransport();

    /// <summary>All transports, the fastest first.</summary>
    public static IReadOnlyList<GrpcTransport> All { get; } = [Kestrel];

    /// <summary>The fastest transport that works on this system.</summary>
    public static GrpcTransport Fastest => All.First(static transport => transport.IsSupported);

    /// <summary>The name by which users choose the transport.</summary>
    public string Name { get; }

    /// <summary>Whether the transport works on this system.</summary>
    public virtual bool IsSupported => true;

    /// <summary>The work queues for a request whose handler starts on the current thread.</summary>
    public abstract WorkQueues CurrentQueues { get; }

    /// <summary>The total time in which a thread that runs the requests of its sockets has had no rest.</summary>
    public virtual TimeSpan FullTime => TimeSpan.Zero;

    /// <summary>
    /// The factor for the sessions' part of the memory budget. A transport with larger sessions needs a larger part to
    /// hold as many TLS connections and watch streams.
    /// </summary>
    public virtual double SessionScale => 1;

    /// <summary>Finds a transport by its name, in any letter case.</summary>
    public static GrpcTransport? Find(string name) =>
        All.FirstOrDefault(transport => transport.Name.Equals(name, StringComparison.OrdinalIgnoreCase));

    /// <summary>Creates an object that reads outgoing connections on this transport's threads.</summary>
    /// <param name="threadName">The name of its threads.</param>
    public abstract IOutgoingSockets CreateOutgoingSockets(string threadName);

    /// <inheritdoc/>
    public override string ToString() => Name;

    /// <summary>Creates the part of the transport that belongs to one host.</summary>
    internal abstract ITransportServer CreateServer(HostState host);

    /// <summary>The memory of an open call, without its messages.</summary>
    internal abstract int CallBytes { get; }
}
