using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Hosting;

/// <summary>
/// The HTTP server on the peer URLs. It normally starts once the member is open. A member with a damaged store starts
/// it earlier: it requests a snapshot from a peer, which calls back to confirm who sent the request.
/// </summary>
/// <param name="endpoints">The bound addresses.</param>
/// <param name="options">The limits of the server.</param>
/// <param name="tryReject">Responds to a request that no handler may see, and then returns true.</param>
internal sealed class PeerListener(
    IReadOnlyList<GrpcEndpoint> endpoints, GrpcServerOptions options, Func<HttpContext, bool> tryReject)
    : IAsyncDisposable
{
    private GrpcHost? _host;
    private volatile RequestDelegate? _handler;

    /// <summary>Starts the server unless it is running, and passes all further requests to the handler.</summary>
    /// <exception cref="GrpcBindException">Another process listens on one of the addresses.</exception>
    public Task ServeAsync(RequestDelegate handler)
    {
        _handler = handler;
        if (_host is not null || endpoints.Count == 0)
            return Task.CompletedTask;
        _host = new GrpcHost(
            options, endpoints, [], context => tryReject(context) ? Task.CompletedTask : _handler(context));
        return _host.StartAsync();
    }

    /// <inheritdoc cref="GrpcHost.StopAsync"/>
    public Task StopAsync(CancellationToken cancellation) => _host?.StopAsync(cancellation) ?? Task.CompletedTask;

    /// <summary>Stops the server. Later calls do nothing.</summary>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _host, null)?.DisposeAsync() ?? default;
}
