using System.Threading.Channels;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Services;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Server.Locks;

/// <summary>
/// An in-process Watch call with the permissions of the original caller. It supports one reader. Unread events are not
/// buffered: if the reader is slow, the watchers fall behind and catch up from the history.
/// </summary>
internal sealed class LocalWatch : IRequestStream<WatchRequest>, IResponseStream<WatchResponse>, IAsyncDisposable
{
    private readonly Channel<WatchResponse> _arrived = Channel.CreateBounded<WatchResponse>(1);
    private readonly Queue<WatchRequest> _creates;
    private readonly CancellationTokenSource _end;
    private readonly Task _running;

    /// <summary>Opens the call and creates its watchers. The caller needs read permission for all of them.</summary>
    public LocalWatch(WatchService watch, CallContext call, params ReadOnlySpan<WatchCreateRequest> creates)
    {
        _creates = new Queue<WatchRequest>(creates.Length);
        foreach (WatchCreateRequest create in creates)
            _creates.Enqueue(new WatchRequest { CreateRequest = create });
        _end = CancellationTokenSource.CreateLinkedTokenSource(call.Cancellation);
        _running = RunAsync(watch, new InnerCall(call, _end.Token));
    }

    /// <summary>Returns the next response with events, or null if a compaction cancelled a watcher.</summary>
    /// <exception cref="EtcdException">Permission is denied, there is no leader, or the server is stopping.</exception>
    /// <exception cref="OperationCanceledException">The call was cancelled.</exception>
    public async ValueTask<WatchResponse?> NextAsync(CancellationToken cancellation)
    {
        while (true)
        {
            WatchResponse response;
            try
            {
                response = await _arrived.Reader.ReadAsync(cancellation).ConfigureAwait(false);
            }
            catch (ChannelClosedException)
            {
                cancellation.ThrowIfCancellationRequested();
                await _running.ConfigureAwait(false);
                throw EtcdError.Stopped.ToException();
            }
            if (response.CompactRevision != 0)
                return null;
            if (response.Canceled)
                throw new EtcdException(GrpcStatus.Unknown, response.CancelReason);
            if (response.Events.Count > 0)
                return response;
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _end.Dispose();
    }

    ValueTask<WatchRequest?> IRequestStream<WatchRequest>.ReadAsync(CancellationToken cancellation) =>
        new(_creates.TryDequeue(out WatchRequest? create) ? create : null);

    ValueTask IResponseStream<WatchResponse>.WriteAsync(WatchResponse message, CancellationToken cancellation) =>
        _arrived.Writer.WriteAsync(message, cancellation);

    private async Task RunAsync(WatchService watch, CallContext call)
    {
        try
        {
            await watch.WatchAsync(this, this, call).ConfigureAwait(false);
        }
        finally
        {
            _arrived.Writer.TryComplete();
        }
    }
}
