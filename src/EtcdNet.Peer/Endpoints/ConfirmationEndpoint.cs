using EtcdNet.Peer.Transport;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Endpoints;

/// <summary>Responds to the callbacks of another member's <see cref="SenderVerifier"/>.</summary>
internal static class ConfirmationEndpoint
{
    /// <summary>Returns the nonce of a pending request, or 403 if this member did not send the request.</summary>
    /// <param name="context">The callback.</param>
    /// <param name="self">This member's ID.</param>
    /// <param name="pending">This member's requests in flight.</param>
    public static Task HandleAsync(HttpContext context, ulong self, PendingRequests pending)
    {
        if (!HttpMethods.IsGet(context.Request.Method))
        {
            context.Response.Headers.Allow = "GET";
            return PlainText.WriteAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed");
        }

        IHeaderDictionary headers = context.Request.Headers;
        if (headers[PeerHeaders.To] != PeerHeaders.Hex(self))
            return PlainText.WriteAsync(context, StatusCodes.Status412PreconditionFailed, PeerHeaders.WrongReceiver);
        string[] urls = headers[PeerHeaders.PeerUrls].ToString().Split(',');
        return PeerHeaders.TryParseId(headers[PeerHeaders.From], out ulong from)
            && pending.Confirm(headers[PeerHeaders.RequestDigest].ToString(), from, urls) is { } nonce
            ? PlainText.WriteAsync(context, StatusCodes.Status200OK, nonce)
            : PlainText.WriteAsync(context, StatusCodes.Status403Forbidden, "this member did not send that request");
    }
}
