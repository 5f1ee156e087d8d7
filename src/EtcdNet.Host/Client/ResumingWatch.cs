using EtcdNet.Hosting.Client;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Grpc.Core;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.Host.Client;

/// <summary>
/// Watches a key range. After a disconnect it continues on the next endpoint, from the first revision that it has not
/// delivered. Fragmentation is not requested, so a response never ends within a revision.
/// </summary>
/// <param name="options">The client options.</param>
/// <param name="range">The range and the start revision, which is zero for new events only.</param>
/// <param name="deliver">Receives each response that has events, and returns false to end the watch.</param>
/// <param name="interrupted">Receives the reason once for each interruption.</param>
internal sealed class ResumingWatch(
    ClientOptions options, WatchCreateRequest range, Func<WatchResponse, bool> deliver, Action<string> interrupted)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    private static readonly Method<WatchRequest, WatchResponse> s_watch =
        ClientConnection.Define<WatchRequest, WatchResponse>(MethodType.DuplexStreaming, "etcdserverpb.Watch", "Watch");

    private long _nextRevision = range.StartRevision;
    private bool _wasCreated;
    private int _failures;

    /// <summary>
    /// Runs until the receiver ends the watch. Once the watch has been created, it reconnects indefinitely.
    /// </summary>
    /// <exception cref="ClientCallException">The watch cannot start, is rejected, or was compacted.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        List<EtcdUrl> endpoints = [.. options.Endpoints];
        while (true)
        {
            bool isConnected = false;
            try
            {
                using ClientConnection connection = await ClientDialer
                    .ConnectAsync(options with { Endpoints = [.. endpoints] }, cancellation).ConfigureAwait(false);
                isConnected = true;
                endpoints.Remove(connection.Endpoint);
                endpoints.Add(connection.Endpoint);
                await FollowAsync(connection, cancellation).ConfigureAwait(false);
                return;
            }
            catch (ClientCallException error) when (error.StatusCode == StatusCode.Unavailable)
            {
                _failures++;
                if (!_wasCreated && (!isConnected || _failures >= endpoints.Count))
                    throw;
                if (_wasCreated && _failures == 1)
                    interrupted($"{error.Status.Detail}. Resuming from revision {_nextRevision}");
            }
            if (_wasCreated)
                await Task.Delay(s_pause, cancellation).ConfigureAwait(false);
        }
    }

    private async Task FollowAsync(ClientConnection connection, CancellationToken cancellation)
    {
        // With this header, a member that has lost its leader ends the stream instead of going silent.
        var headers = new Metadata { { "hasleader", "true" } };
        foreach (Metadata.Entry header in connection.Headers)
            headers.Add(header);
        WatchCreateRequest create = range.Clone();
        create.StartRevision = _nextRevision;
        // Progress notifications keep the revision of a quiet range ahead of compaction.
        create.ProgressNotify = true;
        bool isCreated = false;
        try
        {
            using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = connection.Calls
                .AsyncDuplexStreamingCall(s_watch, null, new CallOptions(headers, null, cancellation));
            await SendAsync(call.RequestStream, create, cancellation).ConfigureAwait(false);
            while (await call.ResponseStream.MoveNext(cancellation).ConfigureAwait(false))
            {
                if (!Handle(call.ResponseStream.Current))
                    return;
                isCreated = true;
            }
            throw new RpcException(new Status(StatusCode.Unavailable, "the server ended the watch"));
        }
        catch (RpcException error) when (error is not ClientCallException)
        {
            cancellation.ThrowIfCancellationRequested();
            bool canResume = ClientFailure.IsUnavailable(error) || error.StatusCode == StatusCode.Unauthenticated
                || error.Status.Detail == EtcdError.NotSupportedForLearner.Message;
            // Advice about TLS and addresses does not apply to a connection that has worked.
            string message = isCreated && error.Status.DebugException is not null
                ? $"{connection.Endpoint}: the connection was lost"
                : ClientFailure.Describe(error, connection.Endpoint, options);
            throw new ClientCallException(canResume ? StatusCode.Unavailable : error.StatusCode, message);
        }
    }

    private static async Task SendAsync(
        IClientStreamWriter<WatchRequest> requests, WatchCreateRequest create, CancellationToken cancellation)
    {
        try
        {
            await requests.WriteAsync(new WatchRequest { CreateRequest = create }, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is RpcException or IOException or InvalidOperationException)
        {
            // The call has already ended. Reading the response stream reports its status.
        }
    }

    /// <summary>Returns false if the receiver ends the watch.</summary>
    private bool Handle(WatchResponse response)
    {
        if (response.Canceled || response.CompactRevision != 0)
            throw Canceled(response);
        (_wasCreated, _failures) = (true, 0);
        if (response.Events.Count > 0)
        {
            _nextRevision = response.Events[^1].Kv.ModRevision + 1;
            return deliver(response);
        }
        // The creation response says nothing about past events, which may still follow.
        if (!response.Created || _nextRevision == 0)
            _nextRevision = Math.Max(_nextRevision, (response.Header?.Revision ?? 0) + 1);
        return true;
    }

    private ClientCallException Canceled(WatchResponse response)
    {
        if (response.CompactRevision != 0)
        {
            return new ClientCallException(
                StatusCode.OutOfRange,
                $"watch was canceled ({EtcdError.Compacted.Message}): revision {_nextRevision} is no longer available. "
                + $"Read the current keys, or watch with --rev {response.CompactRevision} or later");
        }
        string reason = response.CancelReason;
        bool needsNewToken = reason.EndsWith(EtcdError.InvalidAuthToken.Message, StringComparison.Ordinal)
            || reason.EndsWith(EtcdError.AuthOldRevision.Message, StringComparison.Ordinal);
        return new ClientCallException(
            needsNewToken ? StatusCode.Unavailable : StatusCode.Aborted,
            $"watch was canceled: {reason}{ClientFailure.RejectionAdvice(reason, options)}");
    }
}
