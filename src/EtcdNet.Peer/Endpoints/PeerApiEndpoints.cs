using System.Globalization;
using System.Text.Json;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Peer.Transport;
using EtcdNet.Peer.Wire;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Leasepb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Endpoints;

/// <summary>
/// Handles the non-Raft requests of peers: leases, learner promotion, hashes, summaries and downgrade status. The
/// status codes and messages are etcd's.
/// </summary>
internal sealed class PeerApiEndpoints(IPeerReceiver receiver, ulong memberId, PromotionAuthorizer promotions)
{
    private const string PromotePath = "/members/promote/";
    private const int RequestBytesMax = 64 << 10;

    /// <summary>Handles a request, or returns null if its path is not one of these endpoints.</summary>
    public Task? TryHandleAsync(HttpContext context) => context.Request.Path.Value switch
    {
        "/leases" => IfAllowed(context, "POST", RenewAsync),
        LeaseCodec.RenewalPath => IfAllowed(context, "POST", RenewBatchAsync),
        LeaseCodec.TimeToLivePath => IfAllowed(context, "POST", TimeToLiveBatchAsync),
        "/leases/internal" => IfAllowed(context, "POST", TimeToLiveAsync),
        "/members/hashkv" => IfAllowed(context, "GET", HashKvAsync),
        SummaryList.Path => IfAllowed(context, "GET", SummariesAsync),
        "/downgrade/enabled" => IfAllowed(context, "GET", DowngradeAsync),
        { } path when path.StartsWith(PromotePath, StringComparison.Ordinal) => IfAllowed(context, "POST", PromoteAsync),
        _ => null,
    };

    private static async Task IfAllowed(HttpContext context, string method, Func<HttpContext, Task> answer)
    {
        if (context.Request.Method != method)
        {
            context.Response.Headers.Allow = method;
            await PlainText.WriteAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed").ConfigureAwait(false);
            return;
        }

        try
        {
            await answer(context).ConfigureAwait(false);
        }
        catch (EtcdException e)
        {
            await PlainText.WriteAsync(context, StatusOf(e), TextOf(e)).ConfigureAwait(false);
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or JsonException or IOException or InvalidDataException)
        {
            await PlainText.WriteAsync(context, StatusCodes.Status400BadRequest, "error unmarshalling request").ConfigureAwait(false);
        }
    }

    private async Task RenewAsync(HttpContext context)
    {
        var request = LeaseKeepAliveRequest.Parser.ParseFrom(await ReadAsync(context).ConfigureAwait(false));
        var ttl = await receiver.RenewLeaseAsync(request.ID, context.RequestAborted).ConfigureAwait(false);
        if (ttl == 0)
            await PlainText.WriteAsync(context, StatusCodes.Status404NotFound, "lease not found").ConfigureAwait(false);
        else
            await WriteAsync(context, new LeaseKeepAliveResponse { ID = request.ID, TTL = ttl }).ConfigureAwait(false);
    }

    private async Task RenewBatchAsync(HttpContext context)
    {
        long[] ids = await ReadLeasesAsync(context).ConfigureAwait(false);
        long[] ttls = await receiver.RenewLeasesAsync(ids, context.RequestAborted).ConfigureAwait(false);
        await WriteAsync(context, ttls).ConfigureAwait(false);
    }

    private async Task TimeToLiveBatchAsync(HttpContext context)
    {
        long[] ids = await ReadLeasesAsync(context).ConfigureAwait(false);
        var leases = await receiver.LeaseTimesToLiveAsync(ids, context.RequestAborted).ConfigureAwait(false);
        List<long> ttls = new(2 * leases.Length);
        foreach (LeaseTimeToLiveResponse? lease in leases)
            ttls.AddRange(lease?.TTL ?? LeaseCodec.Missing, lease?.GrantedTTL ?? LeaseCodec.Missing);
        await WriteAsync(context, ttls).ConfigureAwait(false);
    }

    // The leader of another cluster would report all of these leases as expired.
    private async Task<long[]> ReadLeasesAsync(HttpContext context) =>
        context.Request.Headers[PeerHeaders.ClusterId] == PeerHeaders.Hex(receiver.ClusterId)
            ? LeaseCodec.Read(await ReadAsync(context).ConfigureAwait(false))
            : throw EtcdError.NotLeader.ToException();

    private async Task TimeToLiveAsync(HttpContext context)
    {
        var request = LeaseInternalRequest.Parser.ParseFrom(await ReadAsync(context).ConfigureAwait(false));
        var question = request.LeaseTimeToLiveRequest ?? new LeaseTimeToLiveRequest();
        if (await receiver.LeaseTimeToLiveAsync(question, context.RequestAborted).ConfigureAwait(false) is not { } answer)
        {
            await PlainText.WriteAsync(context, StatusCodes.Status404NotFound, "lease not found").ConfigureAwait(false);
            return;
        }

        // An etcd follower writes into this header before it responds to its client, and crashes if it is null.
        answer.Header ??= new ResponseHeader();
        await WriteAsync(context, new LeaseInternalResponse { LeaseTimeToLiveResponse = answer }).ConfigureAwait(false);
    }

    private async Task PromoteAsync(HttpContext context)
    {
        var text = context.Request.Path.Value![PromotePath.Length..];
        if (!ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id))
        {
            await PlainText.WriteAsync(context, StatusCodes.Status404NotFound, $"member {text} not found in cluster").ConfigureAwait(false);
            return;
        }

        var members = await promotions.PromoteAsync(context, id).ConfigureAwait(false);
        await JsonResponseWriter.WriteAsync(context, json => MemberJson.WriteList(json, members)).ConfigureAwait(false);
    }

    // Members compare these hashes to detect diverged state.
    private async Task HashKvAsync(HttpContext context)
    {
        string? cluster = context.Request.Headers[PeerHeaders.ClusterId];
        if (!string.IsNullOrEmpty(cluster) && cluster != PeerHeaders.Hex(receiver.ClusterId))
        {
            await PlainText.WriteAsync(context, StatusCodes.Status412PreconditionFailed, PeerHeaders.ClusterMismatch).ConfigureAwait(false);
            return;
        }

        byte[] body = await ReadAsync(context).ConfigureAwait(false);
        long revision = JsonSerializer.Deserialize(body, PeerJson.Default.HashQuestion)?.Revision ?? 0;
        var answer = await receiver.HashKvAsync(revision, context.RequestAborted).ConfigureAwait(false);
        await JsonResponseWriter.WriteAsync(context, HashAnswer.Of(answer), PeerJson.Default.HashAnswer)
            .ConfigureAwait(false);
    }

    private async Task SummariesAsync(HttpContext context)
    {
        if (context.Request.Headers[PeerHeaders.ClusterId] != PeerHeaders.Hex(receiver.ClusterId))
        {
            await PlainText.WriteAsync(context, StatusCodes.Status412PreconditionFailed, PeerHeaders.ClusterMismatch)
                .ConfigureAwait(false);
            return;
        }

        var summaries = await receiver.SummarizeAsync(context.RequestAborted).ConfigureAwait(false);
        await JsonResponseWriter.WriteAsync(context, SummaryList.Of(memberId, summaries), PeerJson.Default.SummaryList)
            .ConfigureAwait(false);
    }

    private Task DowngradeAsync(HttpContext context)
    {
        context.Response.ContentType = "text/plain";
        return context.Response.WriteAsync(receiver.IsDowngradeEnabled ? "true" : "false");
    }

    private static async Task<byte[]> ReadAsync(HttpContext context)
    {
        using var body = new MemoryStream();
        var chunk = new byte[4096];
        for (int count; (count = await context.Request.Body.ReadAsync(chunk, context.RequestAborted).ConfigureAwait(false)) > 0;)
        {
            body.Write(chunk, 0, count);
            if (body.Length > RequestBytesMax)
                throw new InvalidDataException("the request is too large");
        }

        return body.ToArray();
    }

    private static Task WriteAsync(HttpContext context, IMessage answer)
    {
        var bytes = answer.ToByteArray();
        context.Response.ContentType = "application/protobuf";
        context.Response.ContentLength = bytes.Length;
        return context.Response.Body.WriteAsync(bytes).AsTask();
    }

    private static Task WriteAsync(HttpContext context, IReadOnlyList<long> numbers)
    {
        context.Response.ContentLength = numbers.Count * sizeof(long);
        return context.Response.Body.WriteAsync(LeaseCodec.Write(numbers)).AsTask();
    }

    private static int StatusOf(EtcdException error) => error.Message switch
    {
        _ when error.Message == EtcdError.MemberNotFound.Message => StatusCodes.Status404NotFound,
        _ when error.Message == EtcdError.MemberNotLearner.Message || error.Message == EtcdError.LearnerNotReady.Message => StatusCodes.Status412PreconditionFailed,
        _ when error.Message.StartsWith(EtcdError.Timeout.Message, StringComparison.Ordinal) => StatusCodes.Status408RequestTimeout,
        _ when AuthErrors.Find(error.Message) is not null => StatusCodes.Status403Forbidden,
        _ => StatusCodes.Status400BadRequest,
    };

    /// <summary>
    /// Returns the message for an error. For some errors, etcd sends its peers a different message than its clients.
    /// </summary>
    private static string TextOf(EtcdException error) => error.Message switch
    {
        _ when error.Message == EtcdError.MemberNotFound.Message => "membership: ID not found",
        _ when error.Message == EtcdError.MemberNotLearner.Message => "membership: can only promote a learner member",
        _ when error.Message == EtcdError.Compacted.Message || error.Message == EtcdError.FutureRev.Message => error.Message["etcdserver: ".Length..],
        _ => error.Message,
    };
}
