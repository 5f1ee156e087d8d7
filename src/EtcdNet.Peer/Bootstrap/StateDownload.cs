using System.Net;
using System.Net.Security;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Peer.Endpoints;
using EtcdNet.Peer.Transport;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Bootstrap;

/// <summary>Downloads the state of a peer (<c>GET /etcdnet/state</c>) for a member that has lost its own.</summary>
/// <param name="local">The source address of connections; null to let the system choose.</param>
/// <param name="tls">Creates the TLS settings for each connection; null for the platform's defaults.</param>
/// <param name="listen">Serves the peer URLs with a handler, and returns when they accept connections.</param>
/// <param name="timeouts">The connection timeouts and the clock.</param>
/// <param name="stop">Cancels all waits.</param>
public sealed class StateDownload(
    IPAddress? local, Func<SslClientAuthenticationOptions>? tls, Func<RequestDelegate, Task> listen,
    ConnectTimeouts timeouts, CancellationToken stop) : IStateSource, IDisposable
{
    private const int ReasonBytesMax = 500;

    private readonly HttpClient _http = NewClient(local, tls, timeouts);
    private readonly PendingRequests _pending = new();

    /// <inheritdoc/>
    public CancellationToken Stop => stop;

    /// <inheritdoc/>
    public void Listen(ulong member) => listen(context =>
    {
        if (context.Request.Path.Value == PendingRequests.Path)
            return ConfirmationEndpoint.HandleAsync(context, member, _pending);
        // Serve only the callback with which the peer verifies this member's download request. To any other request,
        // this member must still appear to be down.
        context.Abort();
        return Task.CompletedTask;
    }).GetAwaiter().GetResult();

    /// <inheritdoc/>
    public Stream Open(ulong member, ulong cluster, ulong peer, string peerUrl, ulong history = 0)
    {
        var options = new PeerTransportOptions
        {
            MemberId = member, ClusterId = cluster, AdvertisedUrls = [], Time = timeouts.Time,
        };
        try
        {
            return Open(options, peer, peerUrl, history);
        }
        catch (Exception error) when (error is HttpRequestException or TaskCanceledException or IOException)
        {
            stop.ThrowIfCancellationRequested();
            throw new IOException(PeerLink.Root(error), error);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private static HttpClient NewClient(
        IPAddress? local, Func<SslClientAuthenticationOptions>? tls, ConnectTimeouts timeouts)
    {
        SocketsHttpHandler handler = BoundDialer.NewHandler(local, tls, timeouts: timeouts);
        handler.AllowAutoRedirect = false;
        // The timeout allows for opening two connections: this request's, and the peer's callback to verify it.
        return new HttpClient(handler) { Timeout = (2 * timeouts.Total(isTls: true)) + TimeSpan.FromSeconds(10) };
    }

    private BlockingReadStream Open(PeerTransportOptions options, ulong peer, string url, ulong history)
    {
        using var request = new HttpRequestMessage(
            HttpMethod.Get, new Uri(PeerUri.ParseUsable(url), StateEndpoint.Path));
        request.Headers.Add(PeerHeaders.ClusterId, PeerHeaders.Hex(options.ClusterId));
        request.Headers.Add(PeerHeaders.From, PeerHeaders.Hex(options.MemberId));
        request.Headers.Add(PeerHeaders.History, PeerHeaders.Hex(history));
        using IDisposable pending = _pending.Register(request, peer);
        HttpResponseMessage answer = _http.Send(request, HttpCompletionOption.ResponseHeadersRead, stop);
        try
        {
            ThrowUnlessGiven(answer, options);
            RefuseOtherRelease(options, answer);
            return new BlockingReadStream(answer.Content.ReadAsStream(stop), options, stop);
        }
        catch
        {
            answer.Dispose();
            throw;
        }
    }

    private void ThrowUnlessGiven(HttpResponseMessage answer, PeerTransportOptions options)
    {
        if (answer.StatusCode == HttpStatusCode.OK)
            return;
        using var reader = new StreamReader(new BlockingReadStream(answer.Content.ReadAsStream(stop), options, stop));
        char[] text = new char[ReasonBytesMax];
        string reason = $"the peer responded with {(int)answer.StatusCode} {answer.ReasonPhrase}: "
            + new string(text, 0, reader.ReadBlock(text)).Trim();
        // A 4xx error is permanent: a retry would fail in the same way.
        throw (int)answer.StatusCode is >= 400 and < 500 ? new StateRefusedException(reason) : new IOException(reason);
    }

    /// <summary>Throws if the peer that sends the state runs an incompatible release.</summary>
    private static void RefuseOtherRelease(PeerTransportOptions own, HttpResponseMessage answer)
    {
        string? oldest = answer.Header(PeerHeaders.MinClusterVersion);
        string? release = answer.Header(PeerHeaders.ServerVersion);
        if (PeerHeaders.WhyRefused(own, release, oldest, PeerHeaders.Hex(own.ClusterId)) is not null)
        {
            throw new StateRefusedException($"the peer runs release {release}, whose state can be read by {oldest} "
                + $"and later; this is {own.ServerVersion}");
        }
    }
}
