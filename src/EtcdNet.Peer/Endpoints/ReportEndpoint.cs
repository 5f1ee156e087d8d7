using EtcdNet.Peer.Transport;
using EtcdNet.Peer.Wire;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Endpoints;

/// <summary>Sends this member's <see cref="PeerReport"/> to another member that has confirmed the request.</summary>
internal sealed class ReportEndpoint(PeerTransport transport, SenderVerifier senders, Func<Task<PeerReport>> report)
{
    private readonly PeerRejectionLogger _rejected = new(transport.Options, transport.Log);

    /// <summary>Handles a request, or returns null if it is for another path.</summary>
    public Task? TryHandleAsync(HttpContext context) =>
        context.Request.Path.Value == PeerReport.Path ? HandleAsync(context) : null;

    private async Task HandleAsync(HttpContext context)
    {
        if (!HttpMethods.IsGet(context.Request.Method))
        {
            context.Response.Headers.Allow = "GET";
            await PlainText.WriteAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed")
                .ConfigureAwait(false);
            return;
        }
        VerificationFailure? failure =
            context.Request.Headers[PeerHeaders.ClusterId] == PeerHeaders.Hex(transport.Options.ClusterId)
                ? await senders.VerifyAsync(context).ConfigureAwait(false)
                : new VerificationFailure(StatusCodes.Status412PreconditionFailed, PeerHeaders.ClusterMismatch);
        if (failure is not null)
        {
            _rejected.Note(context, "a request for a report", failure.Reason);
            await PlainText.WriteAsync(context, failure.Status, failure.Reason).ConfigureAwait(false);
            return;
        }
        PeerReport own = await report().ConfigureAwait(false);
        await JsonResponseWriter.WriteAsync(context, own.WriteTo).ConfigureAwait(false);
    }
}
