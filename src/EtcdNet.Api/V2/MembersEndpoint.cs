using System.Globalization;
using EtcdNet.Api.Http;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Core;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Logging;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Microsoft.AspNetCore.Http;
using Serilog;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Api.V2;

/// <summary>
/// Serves /v2/members and /v2/machines. Reads need no credentials, because clients use them to find the cluster.
/// Changes need the root role of each API that has authentication enabled.
/// </summary>
internal sealed class MembersEndpoint(
    RunningMember member, V2Authorizer authorizer, AdminCredentials credentials, ILogger log)
{
    private readonly LogThrottle _failures = new(TimeProvider.System);

    public void HandleMachines(HttpContext context)
    {
        if (!V2Responses.Allow(context, "GET", "HEAD"))
            return;
        IEnumerable<string> urls = member.Machine.Members.Members.SelectMany(static one => one.ClientUrls);
        HttpResponseWriter.Plain(
            context, StatusCodes.Status200OK, string.Join(", ", urls.Order(StringComparer.Ordinal)));
    }

    /// <summary>Handles a request. The name is the path after /v2/members/.</summary>
    public async Task HandleAsync(HttpContext context, string name)
    {
        if (!V2Responses.Allow(context, "GET", "POST", "DELETE", "PUT"))
            return;
        CallContext? call = null;
        if (context.Request.Method != "GET")
        {
            // A member that is still starting may not know the v2 users yet.
            if (!member.History.IsCurrent)
            {
                await V2Responses.WriteErrorAsync(context, StatusCodes.Status503ServiceUnavailable,
                    "the member has not caught up with its cluster").ConfigureAwait(false);
                return;
            }
            // A partitioned member may not know them either.
            await member.Serving.CatchUpAsync(context.RequestAborted).ConfigureAwait(false);
            if (await authorizer.HasRootAccessAsync(context).ConfigureAwait(false))
                call = await credentials.AuthorizeAsync(context).ConfigureAwait(false);
            if (call is null)
            {
                await V2Responses.WriteErrorAsync(
                    context, StatusCodes.Status401Unauthorized, "Insufficient credentials").ConfigureAwait(false);
                return;
            }
        }
        context.Response.Headers[V2Responses.ClusterIdHeader] = member.Status.Current.ClusterId.ToString("x");
        await (call is null ? GetAsync(context, name) : ChangeAsync(context, name, call)).ConfigureAwait(false);
    }

    private Task GetAsync(HttpContext context, string name)
    {
        string json;
        if (name.Length == 0)
            json = $"{{\"members\":[{string.Join(',', member.Machine.Members.Members.Select(MemberJson.Format))}]}}";
        else if (name != "leader")
            return V2Responses.WriteErrorAsync(context, StatusCodes.Status404NotFound, "Not found");
        else if (member.Machine.Members.Find(member.Status.Leader) is { } leader)
            json = MemberJson.Format(leader);
        else
            return V2Responses.WriteErrorAsync(context, StatusCodes.Status503ServiceUnavailable, "During election");
        HttpResponseWriter.Write(context, StatusCodes.Status200OK, V2Responses.Json, json + "\n");
        return Task.CompletedTask;
    }

    private async Task ChangeAsync(HttpContext context, string name, CallContext call)
    {
        ulong id = 0;
        try
        {
            if (context.Request.Method == "POST")
                await AddAsync(context, call).ConfigureAwait(false);
            else if (name.Length == 0)
                V2Responses.MethodNotAllowed(context);
            else if (ulong.TryParse(name, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out id))
                await UpdateOrRemoveAsync(context, id, call).ConfigureAwait(false);
            else
            {
                await V2Responses.WriteErrorAsync(context, StatusCodes.Status404NotFound, $"No such member: {name}")
                    .ConfigureAwait(false);
            }
        }
        catch (EtcdException error)
        {
            (int status, string message) = Translate(error, id, context.Request.Method);
            await V2Responses.WriteErrorAsync(context, status, message).ConfigureAwait(false);
        }
    }

    private async Task AddAsync(HttpContext context, CallContext call)
    {
        if (await MemberJson.ReadPeerUrlsAsync(context).ConfigureAwait(false) is not { } urls)
            return;
        MemberAddResponse added = await member.Services.Cluster
            .MemberAddAsync(new MemberAddRequest { PeerURLs = { urls } }, call).ConfigureAwait(false);
        string json = MemberJson.Format(new Member { Id = added.Member.ID, PeerUrls = [.. added.Member.PeerURLs] });
        HttpResponseWriter.Write(context, StatusCodes.Status201Created, V2Responses.Json, json + "\n");
    }

    private async Task UpdateOrRemoveAsync(HttpContext context, ulong id, CallContext call)
    {
        var cluster = member.Services.Cluster;
        if (context.Request.Method == "DELETE")
            await cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = id }, call).ConfigureAwait(false);
        else if (await MemberJson.ReadPeerUrlsAsync(context).ConfigureAwait(false) is { } urls)
        {
            await cluster.MemberUpdateAsync(new MemberUpdateRequest { ID = id, PeerURLs = { urls } }, call)
                .ConfigureAwait(false);
        }
        else
            return;
        context.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    private (int Status, string Message) Translate(EtcdException error, ulong id, string method)
    {
        if (error.Message == EtcdError.MemberExist.Message)
            return (StatusCodes.Status409Conflict, "membership: ID exists");
        if (error.Message == EtcdError.PeerURLExist.Message)
            return (StatusCodes.Status409Conflict, "membership: peerURL exists");
        if (error.Message.StartsWith(EtcdError.MemberBadURLs.Message, StringComparison.Ordinal))
            return (StatusCodes.Status400BadRequest, error.Message);
        if (error.Message == EtcdError.MemberNotFound.Message)
        {
            return method == "DELETE" && member.Machine.Members.Removed.Contains(id)
                ? (StatusCodes.Status410Gone, $"Member permanently removed: {id:x}")
                : (StatusCodes.Status404NotFound, $"No such member: {id:x}");
        }
        _failures.Admit(log)?.With(("method", method), ("error", error.Message))
            .Warning("failed to change a member through the v2 API");
        return (StatusCodes.Status500InternalServerError, "Internal Server Error");
    }
}
