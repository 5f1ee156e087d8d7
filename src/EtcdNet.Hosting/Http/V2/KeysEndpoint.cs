using EtcdNet.Hosting.Http.V2.Auth;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Consensus.Proposals;
using EtcdNet.Server.V2;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.V2;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Hosting.Http.V2;

/// <summary>Serves /v2/keys.</summary>
/// <param name="service">Executes the requests.</param>
/// <param name="status">The source of the cluster ID and the Raft headers.</param>
/// <param name="authorizer">Checks v2 permissions.</param>
/// <param name="time">The clock for TTLs.</param>
/// <param name="stopping">Ends waiting requests, which would otherwise delay the shutdown of the listener.</param>
internal sealed class KeysEndpoint(
    V2Service service, IConsensusStatus status, V2Authorizer authorizer, TimeProvider time, CancellationToken stopping)
{
    // Go's limit for forms.
    private const int FormBytesMax = 10 << 20;

    // Percent-encoding can triple the size of a value.
    private readonly int _bodyBytesMax = (int)Math.Min(FormBytesMax, (3L * service.RequestBytesMax) + 4096);

    /// <summary>Handles a request for a key, which is the decoded path after /v2/keys.</summary>
    public async Task HandleAsync(HttpContext context, string key)
    {
        if (!V2Responses.Allow(context, "HEAD", "GET", "PUT", "POST", "DELETE"))
            return;
        context.Response.Headers[V2Responses.ClusterIdHeader] = status.Current.ClusterId.ToString("x");
        try
        {
            V2Form form = await V2Form.ReadAsync(context, _bodyBytesMax).ConfigureAwait(false);
            (Request request, bool omitsNodes) =
                KeyRequestParser.Parse(context.Request.Method, key, form, time.GetUtcNow());
            if (!await authorizer.HasKeyAccessAsync(context, key, request.Recursive).ConfigureAwait(false))
                V2Responses.WriteKeyError(context, V2ErrorCodes.Unauthorized, "Insufficient credentials");
            else if (request.Wait && !request.Quorum)
                await WaitAsync(context, request).ConfigureAwait(false);
            else
                await ExecuteAsync(context, request, omitsNodes).ConfigureAwait(false);
        }
        catch (V2FormException error)
        {
            V2Responses.WriteKeyError(context, error.Code, error.Message);
        }
        catch (EtcdException error) when (!context.Response.HasStarted)
        {
            V2Responses.WriteKeyError(context, V2ErrorCodes.RaftInternal, error.Message);
        }
    }

    private async Task ExecuteAsync(HttpContext context, Request request, bool omitsNodes)
    {
        V2Result result = await service.DoAsync(request, context.RequestAborted).ConfigureAwait(false);
        if (result.Error is { } error)
        {
            V2Responses.WriteKeyError(context, error.Code, EventWriter.WithoutPrefix(error.Cause), result.Index);
            return;
        }
        V2Event change = result.Event;
        SetHeaders(context.Response, result.Index);
        if (change is { Action: "create" } or { Action: "set", PrevNode: null })
            context.Response.StatusCode = StatusCodes.Status201Created;
        if (omitsNodes && change.Action is "set" or "create" or "update" or "compareAndSwap")
            change = new V2Event { Action = change.Action };
        await new EventWriter(context, time, context.RequestAborted).WriteAsync(change).ConfigureAwait(false);
    }

    private async Task WaitAsync(HttpContext context, Request request)
    {
        using V2Watch watch = service.Watch(request);
        if (watch.Error is { } error)
        {
            V2Responses.WriteKeyError(context, error.Code, error.Cause, service.Store.Index);
            return;
        }
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        SetHeaders(context.Response, watch.StartIndex);
        // Clients take the headers as the sign that the watch is registered.
        await context.Response.BodyWriter.FlushAsync(context.RequestAborted).ConfigureAwait(false);
        var writer = new EventWriter(context, time, ended.Token);
        while (await NextAsync(watch, ended.Token).ConfigureAwait(false) is { } change)
        {
            await writer.WriteAsync(change).ConfigureAwait(false);
            if (!request.Stream)
                return;
        }
    }

    /// <summary>Returns null when the watch has ended. The response then ends normally, and clients retry.</summary>
    private static async ValueTask<V2Event?> NextAsync(V2Watch watch, CancellationToken cancellation)
    {
        try
        {
            return await watch.Events.WaitToReadAsync(cancellation).ConfigureAwait(false)
                && watch.Events.TryRead(out V2Event? change) ? change : null;
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    private void SetHeaders(HttpResponse response, ulong index)
    {
        ConsensusStatus raft = status.Current;
        response.ContentType = V2Responses.Json;
        response.Headers[V2Responses.IndexHeader] = index.ToString();
        response.Headers["X-Raft-Index"] = raft.CommitIndex.ToString();
        response.Headers["X-Raft-Term"] = raft.Term.ToString();
    }
}
