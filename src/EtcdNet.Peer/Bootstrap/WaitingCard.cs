using EtcdNet.Core.History;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol.Etcdnetpb;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Bootstrap;

/// <summary>
/// Responds to the history cards of empty peers for a member that waits for a restore. It presents that member as a
/// restored one, so that peers which have lost their backups too begin no empty history.
/// </summary>
public static class WaitingCard
{
    private const int CardBytesMax = 256 << 10;

    /// <summary>Responds and returns true if the request is the card of a peer that is about to bootstrap.</summary>
    public static async Task<bool> TryRespondAsync(HttpContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        HttpRequest request = context.Request;
        if (request.Path.Value != HistoryClient.Path || request.ContentLength is not (<= CardBytesMax and long length)
            || !PeerHeaders.TryParseId(request.Headers[PeerHeaders.To], out ulong self))
            return false;
        try
        {
            byte[] body = new byte[length];
            await request.Body.ReadExactlyAsync(body, context.RequestAborted).ConfigureAwait(false);
            if (HistoryCards.AwaitingRestore(HistoryCard.Parser.ParseFrom(body), self) is not { } own)
                return false;
            await context.Response.Body.WriteAsync(own.ToByteArray(), context.RequestAborted).ConfigureAwait(false);
            return true;
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            return false;
        }
    }
}
