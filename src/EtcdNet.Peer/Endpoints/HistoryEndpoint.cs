using EtcdNet.Core.History;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol.Etcdnetpb;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Endpoints;

/// <summary>
/// Exchanges history cards with peers, and rejects their other requests if they belong to another history.
/// </summary>
internal sealed class HistoryEndpoint(PeerTransport transport, MemberHistory history)
{
    private const int CardBytesMax = 256 << 10;

    private readonly PeerRejectionLogger _rejected = new(transport.Options, transport.Log);

    /// <summary>Handles or rejects a request. Returns null if another endpoint should handle it.</summary>
    public Task? TryHandleAsync(HttpContext context)
    {
        IHeaderDictionary headers = context.Request.Headers;
        string path = context.Request.Path.Value ?? "";
        if (path == HistoryClient.Path)
            return ExchangeAsync(context);
        // The other endpoints reject these senders with the errors that etcd's members expect.
        _ = PeerHeaders.TryParseId(headers[PeerHeaders.From], out ulong from);
        if (headers[PeerHeaders.ClusterId] != PeerHeaders.Hex(transport.Options.ClusterId)
            || transport.Receiver.IsRemoved(from))
            return null;
        ulong? peer = PeerHeaders.TryParseId(headers[PeerHeaders.History], out ulong id) ? id : null;
        if ((peer > 0 && history.Identity.Id is > 0 and var own && own != peer)
            || (path == StateEndpoint.Path && transport.FindMember(from) is not null
                && !history.MayRepair(from, peer ?? 0)))
            return RejectAsync(context, StatusCodes.Status412PreconditionFailed, PeerHeaders.HistoryMismatch);
        if (history.MayReplicate(peer) || !context.Request.Path.StartsWithSegments("/raft", StringComparison.Ordinal))
            return null;
        // A joining member learns from these requests which peers to ask.
        transport.AddRemote(from, headers[PeerHeaders.PeerUrls]);
        return PlainText.WriteAsync(context, StatusCodes.Status404NotFound, PeerHeaders.HistoryPending);
    }

    private async Task ExchangeAsync(HttpContext context)
    {
        IHeaderDictionary headers = context.Request.Headers;
        if (!HttpMethods.IsPost(context.Request.Method))
        {
            context.Response.Headers.Allow = "POST";
            await PlainText.WriteAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed")
                .ConfigureAwait(false);
            return;
        }
        _ = PeerHeaders.TryParseId(headers[PeerHeaders.From], out ulong from);
        HistoryCard? card = await ReadAsync(context).ConfigureAwait(false);
        if (FindRejection(headers, from, card) is var (status, reason))
        {
            await RejectAsync(context, status, reason).ConfigureAwait(false);
            return;
        }
        transport.AddRemote(from, headers[PeerHeaders.PeerUrls]);
        if (await history.AnswerAsync(card!, context.RequestAborted).ConfigureAwait(false) is not { } own)
        {
            await PlainText.WriteAsync(context, StatusCodes.Status503ServiceUnavailable, HistoryClient.NotReady)
                .ConfigureAwait(false);
            return;
        }
        byte[] body = own.ToByteArray();
        (context.Response.ContentType, context.Response.ContentLength) = ("application/protobuf", body.Length);
        await context.Response.Body.WriteAsync(body, context.RequestAborted).ConfigureAwait(false);
    }

    private (int Status, string Reason)? FindRejection(IHeaderDictionary headers, ulong from, HistoryCard? card)
    {
        PeerTransportOptions own = transport.Options;
        if (PeerHeaders.WhyRefused(
            own, headers[PeerHeaders.ServerVersion], headers[PeerHeaders.MinClusterVersion],
            headers[PeerHeaders.ClusterId]) is { } reason)
            return (StatusCodes.Status412PreconditionFailed, reason);
        if (transport.Receiver.IsRemoved(from))
            return (StatusCodes.Status410Gone, "removed member");
        if (headers[PeerHeaders.To] != PeerHeaders.Hex(own.MemberId) || from == own.MemberId)
            return (StatusCodes.Status412PreconditionFailed, PeerHeaders.WrongReceiver);
        return card?.Record is { Instance: not 0 } record
            && record.MemberId == from && record.ClusterId == own.ClusterId
            ? null
            : (StatusCodes.Status400BadRequest, "the request does not describe its sender");
    }

    /// <summary>Returns the card in the request, or null if it is too large, incomplete or malformed.</summary>
    private async Task<HistoryCard?> ReadAsync(HttpContext context)
    {
        if (context.Request.ContentLength is not (<= CardBytesMax and long length))
            return null;
        using var watch = new IdleWatchdog(transport.Options, context.RequestAborted);
        watch.Expect(transport.Options.ReadTimeout);
        try
        {
            byte[] body = new byte[length];
            await context.Request.Body.ReadExactlyAsync(body, watch.Token).ConfigureAwait(false);
            return HistoryCard.Parser.ParseFrom(body);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            return null;
        }
    }

    private Task RejectAsync(HttpContext context, int status, string reason)
    {
        _rejected.Note(context, "a request", reason);
        return PlainText.WriteAsync(context, status, reason);
    }
}
