using System.Buffers;
using System.Diagnostics;
using EtcdNet.Api.Http;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.V2;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.V2;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2;

/// <summary>Serves /v2/keys.</summary>
/// <param name="service">Executes the requests.</param>
/// <param name="status">The source of the cluster ID and the Raft headers.</param>
/// <param name="authorizer">Checks v2 permissions.</param>
/// <param name="metrics">Counts the requests.</param>
/// <param name="time">The clock for TTLs.</param>
/// <param name="stopping">Ends waiting requests, which would otherwise delay the shutdown of the listener.</param>
internal sealed class KeysEndpoint(
    V2Service service, IConsensusStatus status, V2Authorizer authorizer, TimeProvider time, V2HttpMetrics metrics,
    CancellationToken stopping)
{
    // The largest form body that Go's HTTP server parses.
    private const int FormBytesMax = 10 << 20;

    // Percent-encoding can triple the size of a value.
    private readonly int _bodyBytesMax = (int)Math.Min(FormBytesMax, (3L * service.RequestBytesMax) + 4096);

    /// <summary>Receives the limits that requests reach.</summary>
    public LimitReporter? Limits { get; init; }

    /// <summary>Handles a request for a key, which is the decoded path after /v2/keys.</summary>
    public async Task HandleAsync(HttpContext context, string key)
    {
        if (!V2Responses.Allow(context, "HEAD", "GET", "PUT", "POST", "DELETE"))
            return;
        context.Response.Headers[V2Responses.ClusterIdHeader] = status.Current.ClusterId.ToString("x");
        try
        {
            long started = Stopwatch.GetTimestamp();
            V2Form form = await V2Form.ReadAsync(context, _bodyBytesMax).ConfigureAwait(false);
            (Request request, bool omitsNodes) =
                KeyRequestParser.Parse(context.Request.Method, key, form, WallClock.Now(time));
            if (request.Method is not ("GET" or "HEAD") && service.Serving.MayBeOutdated)
                await service.Serving.CatchUpAsync(context.RequestAborted).ConfigureAwait(false);
            (V2KeyAccess access, V2User? user) =
                await authorizer.KeyAccessAsync(context, key, request.Recursive).ConfigureAwait(false);
            using V2Admission admission = await authorizer
                .AdmitAsync(context, user, access == V2KeyAccess.Denied ? null : request, key.Length + form.Bytes)
                .ConfigureAwait(false);
            if (access == V2KeyAccess.Denied)
            {
                Deny(context);
            }
            else if (request.Wait && !request.Quorum)
            {
                await WaitAsync(context, key, request, user, admission).ConfigureAwait(false);
            }
            else
            {
                Task handling = request.Method is "GET" or "HEAD"
                    ? ReadAsync(context, key, request, access, user, admission)
                    : WriteAsync(context, request, access, omitsNodes, admission);
                Task measured = metrics.MeasureAsync(context, request, started, handling);
                await measured.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                // A short error response is still buffered. After a failed comparison, it contains the value.
                if (measured.IsFaulted
                    || context.Response is { HasStarted: false, StatusCode: >= StatusCodes.Status400BadRequest })
                    await admission.ChargeErrorAsync(context.Response.ContentLength ?? 0).ConfigureAwait(false);
                await measured.ConfigureAwait(false);
            }
        }
        catch (V2FormException error)
        {
            V2Responses.WriteKeyError(context, error.Code, error.Message);
        }
        catch (EtcdException error) when (V2Rejections.IsTooLarge(error))
        {
            throw V2Rejections.TooLarge();
        }
        catch (EtcdException error) when (!context.Response.HasStarted)
        {
            Limits?.Report(error.Limit);
            V2Responses.WriteKeyError(context, V2ErrorCodes.RaftInternal, error.Message);
        }
    }

    private static void Deny(HttpContext context) =>
        V2Responses.WriteKeyError(context, V2ErrorCodes.Unauthorized, "Insufficient credentials");

    /// <summary>Returns whether a client with this access may see an event for the requested path.</summary>
    private static bool Permits(V2KeyAccess access, Request request, V2Event? change) =>
        access == V2KeyAccess.Granted
        || (access == V2KeyAccess.DirectoryOnly
            && !IsPlainKey(change?.Node, request.Path)
            && !IsPlainKey(change?.PrevNode, request.Path));

    private static bool IsPlainKey(V2Node? node, string path) => node is { Dir: false } && node.Key == path;

    private async Task ReadAsync(
        HttpContext context, string key, Request request, V2KeyAccess access, V2User? user, V2Admission admission)
    {
        // Read before reserving memory, because only the result shows how much is needed.
        ValueTask<V2Result> reading = service.DoAsync(request, context.RequestAborted);
        bool isQueued = !reading.IsCompleted;
        V2Result? result = await reading.ConfigureAwait(false);
        long bytes = EventWriter.MemoryFor(result.Event);
        bool waits = !context.Memory().TryGrowTo(bytes);
        if (waits)
        {
            // Drop the result during the wait, so that it uses no memory. It is read again below.
            result = null;
            await context.Memory().GrowToAsync(bytes, context.RequestAborted).ConfigureAwait(false);
        }
        result ??= await service.DoAsync(request, context.RequestAborted).ConfigureAwait(false);
        // Check the permissions again. They may have changed during a quorum read, or a wait for a lane or memory.
        if (request.Quorum || isQueued || waits)
            (access, _) = await authorizer.KeyAccessAsync(context, key, request.Recursive, user).ConfigureAwait(false);
        if (Permits(access, request, result.Event))
            await RespondAsync(context, result, omitsNodes: false, admission).ConfigureAwait(false);
        else
            Deny(context);
    }

    private async Task WriteAsync(
        HttpContext context, Request request, V2KeyAccess access, bool omitsNodes, V2Admission admission)
    {
        // A failed comparison copies the stored value into its error.
        if (request.PrevValue.Length > 0 && access == V2KeyAccess.Granted)
        {
            long bytes = sizeof(char) * (long)service.Store.ValueLength(request.Path);
            await context.Memory().GrowToAsync(bytes, context.RequestAborted).ConfigureAwait(false);
        }
        V2Result? result = access == V2KeyAccess.Granted
            ? await service.DoAsync(request, new CallContext { MayRunRaftLoop = true }, context.RequestAborted)
                .ConfigureAwait(false)
            : await WriteDirectoryAsync(request, context.RequestAborted).ConfigureAwait(false);
        if (result is not null && Permits(access, request, result.Event))
            await RespondAsync(context, result, omitsNodes, admission).ConfigureAwait(false);
        else
            Deny(context);
    }

    /// <summary>
    /// Runs a write for a client that has access only to a directory at the path. Returns null, which denies the
    /// request, if the write could affect a plain key (not a directory) at the requested path.
    /// </summary>
    private async ValueTask<V2Result?> WriteDirectoryAsync(Request request, CancellationToken cancellation)
    {
        // Deny conditional writes. prevIndex and prevValue apply only to plain keys, which this client may not access,
        // and the error of a failed comparison would reveal the key's value.
        if (request.PrevIndex > 0 || request.PrevValue.Length > 0)
            return null;
        if (request.Method == "PUT")
        {
            if (!request.Dir || request.PrevExist || request.Refresh)
                return null;
            // Require that the path does not exist, because the new directory would otherwise replace a plain key.
            request.PrevExist = false;
        }
        else if (request.Method == "DELETE")
        {
            // Check first that the path is a directory, because the store's delete would also remove a plain key.
            // The two steps are not atomic, because etcd has no request that deletes only a directory.
            var lookup = new Request { Method = "GET", Path = request.Path, Quorum = true };
            V2Result found = await service.DoAsync(lookup, cancellation).ConfigureAwait(false);
            if (found.Event?.Node is not { Dir: true })
                return found.Error is null ? null : found;
            // Without these options, the delete fails on a directory and could only remove a key that has replaced it.
            if (!request.Dir && !request.Recursive)
            {
                var error = new V2Error { Code = V2ErrorCodes.NotFile, Cause = request.Path };
                return new V2Result { Error = error, Index = found.Index };
            }
        }
        return await service.DoAsync(request, cancellation).ConfigureAwait(false);
    }

    private async Task RespondAsync(HttpContext context, V2Result result, bool omitsNodes, V2Admission admission)
    {
        // This cannot wait or fail, because a write has already been applied.
        MemoryReservation memory = context.Memory();
        long causeChars = result.Error?.Cause.Length ?? 0;
        memory.Resize(Math.Max(memory.Bytes, EventWriter.MemoryFor(result.Event) + (sizeof(char) * causeChars)));
        if (causeChars > EventWriter.ShortCauseCharsMax)
        {
            await admission.ChargeErrorAsync(causeChars).ConfigureAwait(false);
            await new EventWriter(context, service.Lanes, time, context.RequestAborted)
                .WriteErrorAsync(result.Error!, result.Index).ConfigureAwait(false);
            return;
        }
        if (result.Error is { } error)
        {
            V2Responses.WriteKeyError(context, error.Code, EventWriter.WithoutPrefix(error.Cause).Span, result.Index);
            return;
        }
        V2Event change = result.Event;
        SetHeaders(context.Response, result.Index);
        if (change is { Action: "create" } or { Action: "set", PrevNode: null })
            context.Response.StatusCode = StatusCodes.Status201Created;
        if (omitsNodes && change.Action is "set" or "create" or "update" or "compareAndSwap")
            change = new V2Event { Action = change.Action };
        var writer = new EventWriter(context, service.Lanes, time, context.RequestAborted) { Admission = admission };
        await writer.WriteAsync(change).ConfigureAwait(false);
    }

    private async Task WaitAsync(HttpContext context, string key, Request request, V2User? user, V2Admission admission)
    {
        MemoryReservation memory = context.Memory();
        using StreamBacklog? backlog = request.Stream ? new StreamBacklog(memory.Account) : null;
        using V2Watch watch = service.Watch(request, backlog is null ? null : backlog.TryHold);
        if (watch.Error is { } error)
        {
            V2Responses.WriteKeyError(context, error.Code, error.Cause, service.Store.Index);
            return;
        }
        using CancellationTokenRegistration leaving = GrpcConnection.AbortOnHalfClose(context);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        memory.PinConnection();
        SetHeaders(context.Response, watch.StartIndex);
        // Kestrel would make a chunk of each piece of an event, and some clients parse each chunk alone.
        bool writesChunks = HttpProtocol.IsHttp11(context.Request.Protocol);
        if (writesChunks)
            context.Response.Headers.TransferEncoding = "chunked";
        // Clients take the headers as the sign that the watch is registered.
        await new WriteDeadline(time).FlushAsync(context, context.RequestAborted).ConfigureAwait(false);
        while (await NextAsync(watch, admission, memory, backlog, ended.Token).ConfigureAwait(false) is { } change)
        {
            if (!await MayReceiveAsync(context, key, request, user, change).ConfigureAwait(false))
                break;
            // One writer per event, so that an idle stream holds no buffer.
            var writer = new EventWriter(context, service.Lanes, time, ended.Token)
            {
                Admission = admission,
                WritesChunk = writesChunks,
            };
            await writer.WriteAsync(change).ConfigureAwait(false);
            if (!request.Stream)
                break;
            memory.Resize(0);
            backlog?.SetBusy(watch.Events.Count > 0);
        }
        if (!writesChunks)
            return;
        context.Response.BodyWriter.Write("0\r\n\r\n"u8);
        await new WriteDeadline(time).FlushAsync(context, context.RequestAborted).ConfigureAwait(false);
    }

    /// <summary>
    /// Whether a watching client may still receive this event. Its permissions are checked again, because they can be
    /// revoked during the watch.
    /// </summary>
    private async ValueTask<bool> MayReceiveAsync(
        HttpContext context, string key, Request request, V2User? user, V2Event change)
    {
        try
        {
            (V2KeyAccess access, _) =
                await authorizer.KeyAccessAsync(context, key, request.Recursive, user).ConfigureAwait(false);
            return Permits(access, request, change);
        }
        catch (V2RejectedException)
        {
            // The HTTP status has been sent, so the error cannot be reported now. The client gets it when it retries.
            return false;
        }
    }

    /// <summary>
    /// Waits for the next event and the memory to send it. Returns null when the watch has ended or the budget has no
    /// room. The response then ends normally, and clients retry.
    /// </summary>
    private static async ValueTask<V2Event?> NextAsync(
        V2Watch watch, V2Admission admission, MemoryReservation memory, StreamBacklog? backlog,
        CancellationToken cancellation)
    {
        try
        {
            if (!await watch.Events.WaitToReadAsync(cancellation).ConfigureAwait(false))
                return null;
            backlog?.SetBusy(true);
            await admission.WaitForByteRateAsync(cancellation).ConfigureAwait(false);
            if (!watch.Events.TryRead(out V2Event? change))
                return null;
            await memory.GrowToAsync(EventWriter.MemoryFor(change), cancellation).ConfigureAwait(false);
            return change;
        }
        catch (Exception error) when (error is OperationCanceledException or MemoryBudgetException)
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
