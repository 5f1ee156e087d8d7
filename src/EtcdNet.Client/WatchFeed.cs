using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// The unread responses of one watcher on a <see cref="WatchStream"/>. The stream adds them, and one reader takes them.
/// </summary>
internal sealed class WatchFeed(WatchStream stream, CancellationToken cancellation) : IDisposable
{
    private const int BytesMax = 4 << 20;
    private const int OverheadBytes = 256;

    private readonly Queue<(WatchResponse Response, long Bytes)> _queue = new();
    private long _bytes;
    private bool _hasEnded;
    private RpcException? _error;
    private TaskCompletionSource? _reader;

    public WatchStream Stream => stream;

    /// <summary>The member's ID of the watcher, and its revision when it created the watcher.</summary>
    public (long Id, long Revision)? Creation { get; set; }

    /// <summary>The revision up to which the member has confirmed that all events were added.</summary>
    public long CompleteThrough { get; set; }

    public int Count => _queue.Count;

    /// <summary>Whether the reader is so far behind that the watcher should end.</summary>
    public bool IsFull => Volatile.Read(ref _bytes) >= BytesMax;

    public bool HasEnded => _hasEnded;

    /// <summary>Resumes a reader in the thread pool.</summary>
    public static void Wake(TaskCompletionSource? reader)
    {
        if (reader is not null)
            ThreadPool.UnsafeQueueUserWorkItem(static waiting => waiting.TrySetResult(), reader, preferLocal: false);
    }

    /// <summary>Adds a response. Returns the reader if it is waiting, and the caller must then resume it.</summary>
    public TaskCompletionSource? Add(WatchResponse response)
    {
        long bytes = OverheadBytes;
        for (int i = 0; i < response.Events.Count; i++)
        {
            var change = response.Events[i];
            bytes += OverheadBytes + change.Kv.Key.Length + change.Kv.Value.Length + (change.PrevKv?.Value.Length ?? 0);
        }
        lock (_queue)
        {
            _queue.Enqueue((response, bytes));
            _bytes += bytes;
            return Interlocked.Exchange(ref _reader, null);
        }
    }

    /// <summary>Ends the feed after the responses that it has.</summary>
    public void End(RpcException? error)
    {
        lock (_queue)
        {
            (_hasEnded, _error) = (true, _error ?? error);
            Wake(Interlocked.Exchange(ref _reader, null));
        }
    }

    /// <summary>Returns the next response, or null if the watcher has to be created again.</summary>
    /// <exception cref="RpcException">The stream has failed, or its token was rejected.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<WatchResponse?> ReadAsync()
    {
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            Task added;
            lock (_queue)
            {
                if (_queue.TryDequeue(out var next))
                {
                    _bytes -= next.Bytes;
                    return next.Response;
                }
                // All feeds of a stream have the same error, and an exception must not be thrown concurrently.
                if (_hasEnded)
                    return _error is null ? null : throw new RpcException(_error.Status, _error.Trailers);
                added = (_reader = new()).Task;
            }
            await added.ConfigureAwait(false);
        }
    }

    /// <summary>Cancels the watcher.</summary>
    public void Dispose() => stream.Remove(this);
}
