using System.Threading.Channels;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Locks;

/// <summary>
/// An in-process Watch call with the permissions of the original caller. It supports one reader. Unread events are not
/// buffered: if the reader is slow, the watchers fall behind and catch up from the history. A write completes only
/// when the reader asks for the next response, so the events count in the memory budget while it uses them.
/// </summary>
internal sealed class LocalWatch : IRequestStream<WatchRequest>, IResponseStream<WatchResponse>, IAsyncDisposable
{
    private readonly Channel<WatchResponse> _arrived = Channel.CreateBounded<WatchResponse>(1);
    private readonly SemaphoreSlim _consumed = new(0);
    private readonly Queue<WatchRequest> _creates;
    private readonly CancellationTokenSource _end;
    private readonly Task _running;
    private WatchResponse? _current;

    /// <summary>Opens the call and creates its watchers. The caller needs read permission for all of them.</summary>
    public LocalWatch(WatchService watch, CallContext call, params ReadOnlySpan<WatchCreateRequest> creates)
    {
        // The wait has no time limit, so it must not hold data. What the call retains is part of its WaiterSession.
        call.Memory.Release(call.Memory.Bytes);
        call.Memory.PinConnection();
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
            if (_current is not null)
            {
                _current.Events.Clear();
                _current = null;
                _consumed.Release();
            }
            WatchResponse response;
            try
            {
                _current = response = await _arrived.Reader.ReadAsync(cancellation).ConfigureAwait(false);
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
        _consumed.Dispose();
    }

    ValueTask<WatchRequest?> IRequestStream<WatchRequest>.ReadAsync(CancellationToken cancellation) =>
        new(_creates.TryDequeue(out WatchRequest? create) ? create : null);

    async ValueTask IResponseStream<WatchResponse>.WriteAsync(WatchResponse message, CancellationToken cancellation)
    {
        await _arrived.Writer.WriteAsync(message, cancellation).ConfigureAwait(false);
        await _consumed.WaitAsync(cancellation).ConfigureAwait(false);
    }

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
