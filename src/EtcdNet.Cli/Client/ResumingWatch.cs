using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Watches a key range. After a disconnect it continues on the next endpoint, from the first revision that it has not
/// delivered. Fragmentation is not requested, so a response never ends within a revision.
/// </summary>
/// <param name="client">The client, which must send nothing else meanwhile.</param>
/// <param name="range">The range and the start revision, which is zero for new events only.</param>
/// <param name="interrupted">Receives the reason once for each interruption.</param>
internal sealed class ResumingWatch(ClusterClient client, WatchCreateRequest range, Action<string> interrupted)
    : IDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    private long _nextRevision = range.StartRevision;
    private AsyncDuplexStreamingCall<WatchRequest, WatchResponse>? _call;
    private ClientConnection? _member;

    /// <summary>
    /// Returns the next response: a creation, events, progress, or a cancellation, which is the last. Once the watch
    /// has been created, the client waits for members indefinitely.
    /// </summary>
    /// <exception cref="ClientCallException">The watch cannot start, or the member rejects the stream.</exception>
    public async Task<WatchResponse> NextAsync(CancellationToken cancellation)
    {
        WatchResponse response = await TryReadAsync(cancellation).ConfigureAwait(false)
            ?? await client.RunAsync(member => OpenAsync(member, cancellation), cancellation).ConfigureAwait(false);
        client.WaitForMembers = TimeSpan.MaxValue;
        response.Canceled |= response.CompactRevision != 0;
        if (response.Events.Count > 0)
            _nextRevision = response.Events[^1].Kv.ModRevision + 1;
        // The creation response says nothing about past events, which may still follow.
        else if (!response.Canceled && (!response.Created || _nextRevision == 0))
            _nextRevision = Math.Max(_nextRevision, (response.Header?.Revision ?? 0) + 1);
        return response;
    }

    /// <summary>Asks for a progress response, unless the watch is reconnecting. It can overlap a read.</summary>
    public Task RequestProgressAsync() =>
        _call is { } call ? SendAsync(call, new() { ProgressRequest = new() }, default) : Task.CompletedTask;

    /// <summary>Returns the error for a cancellation.</summary>
    public ClientCallException ErrorOf(WatchResponse canceled) => new(StatusCode.Aborted, canceled.CompactRevision != 0
        ? $"watch was canceled ({EtcdError.Compacted.Message}): revision {_nextRevision} is no longer available. "
            + $"Read the current keys, or watch with --rev {canceled.CompactRevision} or later"
        : $"watch was canceled: {canceled.CancelReason}"
            + client.Options.RejectionAdvice(canceled.CancelReason));

    /// <summary>Ends the stream.</summary>
    public void Dispose()
    {
        _call?.Dispose();
        _call = null;
    }

    private static async Task SendAsync(
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call, WatchRequest request,
        CancellationToken cancellation)
    {
        try
        {
            await call.SendAsync(request, cancellation).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            // The call has already ended. Reading the response stream reports its status.
        }
    }

    private async Task<WatchResponse> OpenAsync(ClientConnection member, CancellationToken cancellation)
    {
        WatchCreateRequest create = range.Clone();
        create.StartRevision = _nextRevision;
        // Progress notifications keep the revision of a quiet range ahead of compaction.
        create.ProgressNotify = true;
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = member.OpenWatch(cancellation);
        await SendAsync(call, new() { CreateRequest = create }, cancellation).ConfigureAwait(false);
        Dispose();
        (_call, _member) = (call, member);
        return await ReadAsync(call.ResponseStream, cancellation).ConfigureAwait(false);
    }

    /// <summary>Reads the next response. Returns null if the stream is not open or has broken.</summary>
    private async Task<WatchResponse?> TryReadAsync(CancellationToken cancellation)
    {
        try
        {
            return _call is null ? null : await ReadAsync(_call.ResponseStream, cancellation).ConfigureAwait(false);
        }
        catch (RpcException error)
        {
            cancellation.ThrowIfCancellationRequested();
            // Advice about TLS and addresses does not apply to a connection that has worked.
            string message = error.Status.DebugException is not null
                ? $"{_member!.Endpoint}: the connection was lost"
                : client.Options.Describe(error, _member!.Endpoint);
            if (!CallErrors.IsUnavailable(error) && error.StatusCode != StatusCode.Unauthenticated)
                throw new ClientCallException(error.StatusCode, message) { Cause = error };
            interrupted($"{message}. Resuming from revision {_nextRevision}");
            Dispose();
            client.Leave(_member);
            await Task.Delay(s_pause, cancellation).ConfigureAwait(false);
            return null;
        }
    }

    private async Task<WatchResponse> ReadAsync(IAsyncStreamReader<WatchResponse> from, CancellationToken cancellation)
    {
        if (!await from.MoveNext(cancellation).ConfigureAwait(false))
            throw new RpcException(new Status(StatusCode.Unavailable, "the server ended the watch"));
        return client.Options.LogsIn && CallErrors.NeedsLogin(from.Current.CancelReason)
            ? throw new RpcException(new Status(StatusCode.Unauthenticated, from.Current.CancelReason))
            : from.Current;
    }
}
