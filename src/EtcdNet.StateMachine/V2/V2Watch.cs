using System.Threading.Channels;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.StateMachine.V2;

/// <summary>A client's wait for changes to a path. Dispose it to unregister it.</summary>
public sealed class V2Watch : IDisposable
{
    /// <summary>
    /// The number of unread events that a streaming watch (stream=true) can hold. One more event closes the watch.
    /// </summary>
    internal const int BacklogMax = 100;

    /// <summary>
    /// The maximum bytes of unread events that a streaming watch can hold. A single event may exceed it.
    /// </summary>
    internal const long BacklogBytesMax = 16 << 20;

    private readonly V2Store _store;
    private readonly Channel<V2Event> _events;

    // The size of each event that was still unread when the latest event was queued, and the sum of these sizes. The
    // store's lock protects both fields.
    private readonly Queue<long> _sizes = new();
    private long _backlogBytes;

    internal V2Watch(V2Store store, string path, bool stream, ulong startIndex)
    {
        _store = store;
        // By default a channel runs the continuations of its readers on the thread pool, so they never run under the
        // store's lock.
        _events = Channel.CreateBounded<V2Event>(stream ? BacklogMax : 1);
        Path = path;
        IsStream = stream;
        StartIndex = startIndex;
    }

    /// <summary>The reason why the watch could not start, or null.</summary>
    public V2Error? Error { get; internal set; }

    /// <summary>The index of the store when the watch was created.</summary>
    public ulong StartIndex { get; }

    /// <summary>
    /// The events. The channel completes when the reader falls too far behind or the store is replaced. Unless the
    /// watch is a stream, it also completes after the first event.
    /// </summary>
    public ChannelReader<V2Event> Events => _events.Reader;

    /// <summary>
    /// Returns whether the unread events may grow to this many bytes; if not, the watch closes. It runs under the
    /// store's lock.
    /// </summary>
    public required Func<long, bool>? TryHold { get; init; }

    internal string Path { get; }

    internal bool IsStream { get; }

    internal bool IsRecursive { get; init; }

    internal ulong SinceIndex { get; init; }

    /// <inheritdoc/>
    public void Dispose() => _store.Unregister(this);

    /// <summary>Queues an event and returns whether the watch accepts further events.</summary>
    internal bool Deliver(V2Event change)
    {
        for (int unread = _events.Reader.Count; _sizes.Count > unread;)
            _backlogBytes -= _sizes.Dequeue();
        long size = SizeOf(change.Node) + SizeOf(change.PrevNode);
        bool fits = _sizes.Count == 0 || _backlogBytes + size <= BacklogBytesMax;
        if (!fits || TryHold?.Invoke(_backlogBytes + size) == false || !_events.Writer.TryWrite(change) || !IsStream)
            return false;
        _sizes.Enqueue(size);
        _backlogBytes += size;
        return true;
    }

    internal void Complete() => _events.Writer.TryComplete();

    private static long SizeOf(V2Node? node) =>
        node is null ? 0 : sizeof(char) * ((long)node.Key.Length + node.Value.Length);
}
