using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// The virtual address that Kestrel binds to receive one protocol's connections from a <see cref="SharedListener"/>.
/// </summary>
internal sealed class SniffedEndPoint(SharedListener listener, ListenerShare share) : EndPoint
{
    public SharedListener Listener { get; } = listener;

    public ListenerShare Share { get; } = share;

    public override AddressFamily AddressFamily => Listener.Endpoint.Address.AddressFamily;

    public override string ToString() => SharedListener.Describe(Listener.Endpoint.Address);
}

/// <summary>Which connections of a listener a Kestrel endpoint takes.</summary>
internal enum ListenerShare
{
    /// <summary>All connections: for TLS, where ALPN selects the protocol, or for a single-protocol listener.</summary>
    All,

    /// <summary>Connections that start with the HTTP/2 preface.</summary>
    Http2,

    /// <summary>Connections that do not start with the HTTP/2 preface.</summary>
    Http1,
}
