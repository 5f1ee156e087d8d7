using System.Net;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// The state of a connection, stored as a feature so that its streams can find it. The counters are for the ping policy
/// and are thread-safe.
/// </summary>
internal sealed class ConnectionState(GrpcEndpoint endpoint, EndPoint? remote) : GrpcConnection(remote)
{
    private int _openStreams;
    private int _serverSent;

    public bool IsCleartext { get; } = endpoint.IsCleartext;

    public bool ServesGrpc { get; } = endpoint.Serves.HasFlag(GrpcEndpointServes.Grpc);

    public bool ServesHttp { get; } = endpoint.Serves.HasFlag(GrpcEndpointServes.Http);

    /// <summary>The memory budget for the connection's request headers; null for HTTP/1.1.</summary>
    public HeaderBudget? HeaderBudget { get; set; }

    /// <summary>Receives each request whose handler has ended; null for HTTP/1.1.</summary>
    public Action<IFeatureCollection>? HandlerEnded { get; set; }

    /// <summary>The pool whose memory counts in the connection's account; null without a budget.</summary>
    public MeteredMemory? Pool { get; init; }

    public int OpenStreams => Volatile.Read(ref _openStreams);

    public void SetUserAgent(string userAgent) => UserAgent = userAgent;

    public void MarkClosed() => IsClosed = true;

    public void StreamStarted() => Interlocked.Increment(ref _openStreams);

    public void StreamEnded() => Interlocked.Decrement(ref _openStreams);

    /// <summary>Records that the server sent headers or data, so the client's next ping is not a violation.</summary>
    public void ServerSent()
    {
        // Read first, because the flag is usually set already.
        if (Volatile.Read(ref _serverSent) == 0)
            Volatile.Write(ref _serverSent, 1);
    }

    /// <summary>Returns whether the server has sent headers or data since the last call.</summary>
    public bool TakeServerSent() => Interlocked.Exchange(ref _serverSent, 0) != 0;
}
