using System.Net;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// Opens listeners that serve HTTP/1.1 and HTTP/2 on one cleartext port, as etcd's clients expect. Without TLS, Kestrel
/// supports only one protocol per endpoint, so one socket feeds two endpoints and the first bytes of a connection
/// select between them. This uses only public API and has no cost after the handover.
/// </summary>
internal sealed class SniffingListenerFactory(IConnectionListenerFactory sockets)
    : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    public bool CanBind(EndPoint endpoint) => endpoint is SniffedEndPoint;

    public async ValueTask<IConnectionListener> BindAsync(
        EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        var sniffed = (SniffedEndPoint)endpoint;
        await sniffed.Listener.OpenAsync(sockets, cancellationToken).ConfigureAwait(false);
        return sniffed.Listener.TakeShare(sniffed);
    }
}
