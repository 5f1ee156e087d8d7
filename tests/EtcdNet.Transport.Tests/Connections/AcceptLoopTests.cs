using System.Net;
using EtcdNet.Transport.Connections;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>The accept loop of a listener.</summary>
public sealed class AcceptLoopTests
{
    [Fact]
    public async Task A_failed_accept_is_reported_and_costs_neither_the_listener_nor_a_slot()
    {
        List<Exception> errors = [];
        await using var socket = new FailingListener();
        var listener = new SharedListener(new GrpcEndpoint { Address = socket.EndPoint }, 1, TimeProvider.System)
        {
            AcceptFailed = errors.Add,
        };
        await using IConnectionListener share = listener.TakeShare(listener.Share(ListenerShare.All));
        await listener.OpenAsync(socket, CancellationToken.None);

        Assert.NotNull(await share.AcceptAsync().AsTask().InTimeAsync());
        Assert.Single(errors);
    }

    private sealed class FailingListener : IConnectionListenerFactory, IConnectionListener
    {
        private int _calls;

        public EndPoint EndPoint { get; } = new IPEndPoint(IPAddress.Loopback, 0);

        public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken) =>
            new(this);

        public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken) =>
            ++_calls == 1 ? throw new InvalidOperationException("a bug") : new(new DefaultConnectionContext());

        public ValueTask UnbindAsync(CancellationToken cancellationToken) => default;

        public ValueTask DisposeAsync() => default;
    }
}
