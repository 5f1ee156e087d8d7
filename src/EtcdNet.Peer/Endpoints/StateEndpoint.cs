using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Peer.Transport;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Peer.Endpoints;

/// <summary>Sends the state to a member whose store is damaged, once that member has confirmed the request.</summary>
internal sealed class StateEndpoint(PeerTransport transport, SenderVerifier senders)
{
    public const string Path = "/etcdnet/state";

    private readonly PeerRejectionLogger _rejected = new(transport.Options, transport.Log);

    /// <summary>Handles a request, or returns null if its path is not <see cref="Path"/>.</summary>
    public Task? TryHandleAsync(HttpContext context) => context.Request.Path.Value == Path ? HandleAsync(context) : null;

    private async Task HandleAsync(HttpContext context)
    {
        if (!HttpMethods.IsGet(context.Request.Method))
        {
            context.Response.Headers.Allow = "GET";
            await PlainText.WriteAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed").ConfigureAwait(false);
            return;
        }
        if (await VerifyAsync(context).ConfigureAwait(false) is { } failure)
        {
            _rejected.Note(context, "a request for the state", failure.Reason);
            await PlainText.WriteAsync(context, failure.Status, failure.Reason).ConfigureAwait(false);
            return;
        }
        _ = PeerHeaders.TryParseId(context.Request.Headers[PeerHeaders.From], out ulong from);
        using IOutgoingSnapshot? state = await transport.Receiver.CaptureAsync(context.RequestAborted).ConfigureAwait(false);
        if (state is null)
        {
            string reason = transport.Receiver.Diverged.IsCancellationRequested
                ? "this member has diverged" : "this member has no state yet";
            await PlainText.WriteAsync(context, StatusCodes.Status503ServiceUnavailable, reason).ConfigureAwait(false);
            return;
        }
        transport.Log.Information("sending the state at index {Index} to member {RemotePeerId:x}, whose state is corrupted", state.Metadata.Index, from);
        await SendAsync(context, state, from).ConfigureAwait(false);
    }

    private async Task<VerificationFailure?> VerifyAsync(HttpContext context)
    {
        if (context.Request.Headers[PeerHeaders.ClusterId] != PeerHeaders.Hex(transport.Options.ClusterId))
            return new(StatusCodes.Status412PreconditionFailed, PeerHeaders.ClusterMismatch);
        // With auth enabled, the state includes password hashes, so require a client certificate. The TLS listener has
        // already validated any certificate that was presented.
        if (transport.Receiver.IsAuthEnabled
            && context.Features.Get<ITlsConnectionFeature>()?.ClientCertificate is null)
        {
            return new(
                StatusCodes.Status403Forbidden,
                "with authentication the state is sent only to members with a certificate "
                + "(--peer-client-cert-auth)");
        }
        return await senders.VerifyAsync(context).ConfigureAwait(false);
    }

    private async Task SendAsync(HttpContext context, IOutgoingSnapshot state, ulong peer)
    {
        string label = transport.Metrics.LabelOf(peer);
        context.Features.Get<IHttpResponseBodyFeature>()?.DisableBuffering();
        context.Response.ContentType = "application/octet-stream";
        context.Response.Headers[PeerHeaders.ServerVersion] = transport.Options.ServerVersion;
        context.Response.Headers[PeerHeaders.MinClusterVersion] = PeerHeaders.OldestCluster;
        using var either = CancellationTokenSource.CreateLinkedTokenSource(
            context.RequestAborted, transport.Receiver.Diverged, transport.Receiver.RevocationFor(peer));
        using var watch = new IdleWatchdog(transport.Options, either.Token);
        await BlockingThread.RunAsync("state-send", () =>
        {
            using var paced = new PacedStream(context.Response.Body, transport.Options, watch, transport.Metrics.SentBytes.WithLabels(label));
            state.WriteTo(paced);
            paced.Flush();
        }).ConfigureAwait(false);
    }
}
