using System.Buffers;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Server.Calls;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.Server.Watch;

/// <summary>
/// Writes control responses and events to one stream. If the transport accepts raw bytes, only the short prefix before
/// the events is serialized per watcher. Not thread-safe.
/// </summary>
internal sealed class WatchResponseWriter(
    IResponseStream<WatchResponse> output, IHeaderSource headers, IHistory history, WatchHub hub)
{
    private readonly IRawResponseStream? _raw = output as IRawResponseStream;
    private readonly WatchResponse _head = new() { Header = new ResponseHeader() };
    private byte[] _buffer = new byte[128];
    private bool _dirty;

    /// <summary>Writes a control response.</summary>
    public ValueTask WriteControlAsync(WatchResponse answer, CancellationToken cancellation) =>
        _raw is null
            ? output.WriteAsync(answer, cancellation)
            : _raw.WriteRawAsync(Marshal(answer), ReadOnlyMemory<byte>.Empty, cancellation);

    /// <summary>Writes events for a watcher, in fragments when it asked for them and the response is too large.</summary>
    public async ValueTask WriteEventsAsync(HubWatcher watcher, EventSlice slice, long revision, CancellationToken cancellation)
    {
        IHistory? previousFrom = watcher.PreviousPair ? history : null;
        int limit = hub.Options.FragmentBytes;
        if (watcher.Fragment && slice.Count > 1 && Size(slice, previousFrom) >= limit)
        {
            for (int first = 0; first < slice.Count;)
            {
                int count = CountFitting(slice, first, limit, previousFrom);
                bool more = first + count < slice.Count;
                await WriteResponseAsync(watcher.Id, slice.Part(first, count), revision, previousFrom, more, cancellation);
                first += count;
            }
        }
        else
        {
            await WriteResponseAsync(watcher.Id, slice, revision, previousFrom, fragment: false, cancellation);
        }
        hub.CountEvents(slice.Count);
    }

    /// <summary>
    /// Writes historical events for a watcher as one response, which is serialized and sent in parts to limit memory.
    /// Uses fragments instead if the watcher requested them.
    /// </summary>
    public async ValueTask WriteEventsAsync(HubWatcher watcher, IReadOnlyList<EventSlice> slices, long revision, CancellationToken cancellation)
    {
        if (watcher.Fragment || _raw is null)
        {
            await WriteEventsAsync(watcher, EventSlice.Join(slices), revision, cancellation);
            return;
        }
        IHistory? previousFrom = watcher.PreviousPair ? history : null;
        await _raw.BeginRawAsync(HeadOf(watcher.Id, revision, fragment: false), slices.Sum(slice => slice.EncodedSize(previousFrom)), cancellation);
        foreach (EventSlice slice in slices)
        {
            foreach (ReadOnlyMemory<byte> part in slice.EncodeInParts(previousFrom))
                await _raw.WritePartAsync(part, cancellation);
            hub.CountEvents(slice.Count);
        }
    }

    /// <summary>Sends what was written.</summary>
    public ValueTask FlushAsync(CancellationToken cancellation)
    {
        if (!_dirty)
            return ValueTask.CompletedTask;
        _dirty = false;
        return _raw!.FlushAsync(cancellation);
    }

    private static long Size(EventSlice slice, IHistory? previousFrom)
    {
        long size = 0;
        foreach (WatchEvent one in slice.Events)
            size += one.Encode(previousFrom).Length;
        return size;
    }

    /// <summary>
    /// Returns how many events, starting at <paramref name="first"/>, fit in one fragment of less than
    /// <paramref name="limit"/> bytes. Returns at least 1.
    /// </summary>
    private static int CountFitting(EventSlice slice, int first, int limit, IHistory? previousFrom)
    {
        long size = 0;
        int count = 0;
        foreach (WatchEvent one in slice.Events[first..])
        {
            size += one.Encode(previousFrom).Length;
            if (count > 0 && size >= limit)
                break;
            count++;
        }
        return count;
    }

    private ValueTask WriteResponseAsync(
        long id, EventSlice slice, long revision, IHistory? previousFrom, bool fragment, CancellationToken cancellation)
    {
        if (_raw is not null && slice is { IsForOne: true, Count: 1 })
            return WriteOnceAsync(HeadOf(id, revision, fragment), slice.Events[0].NewMessage(previousFrom), cancellation);
        if (_raw is not null)
            return _raw.WriteRawAsync(HeadOf(id, revision, fragment), slice.Encode(previousFrom), cancellation);
        var response = new WatchResponse { Header = headers.Header(revision), WatchId = id, Fragment = fragment };
        foreach (WatchEvent one in slice.Events)
            response.Events.Add(one.ToMessage(previousFrom));
        return output.WriteAsync(response, cancellation);
    }

    /// <summary>Writes an event that only one watcher receives, without caching its bytes.</summary>
    private async ValueTask WriteOnceAsync(ReadOnlyMemory<byte> head, Event message, CancellationToken cancellation)
    {
        byte[] bytes = ArrayPool<byte>.Shared.Rent(message.CalculateSize() + NestedField.PrefixBytesMax);
        try
        {
            await _raw!.WriteRawAsync(head, bytes.AsMemory(0, WatchEvent.Marshal(message, bytes)), cancellation);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(bytes);
        }
    }

    /// <summary>Serializes the fields that precede the events of a response.</summary>
    private ReadOnlyMemory<byte> HeadOf(long id, long revision, bool fragment)
    {
        // Refresh the header each time: the term may have changed while a slow client blocked the last write.
        headers.Complete(_head.Header);
        _head.Header.Revision = revision;
        _head.WatchId = id;
        _head.Fragment = fragment;
        return Marshal(_head);
    }

    /// <summary>Serializes a response without events. The bytes are valid until the next call.</summary>
    private ReadOnlyMemory<byte> Marshal(WatchResponse head)
    {
        int size = head.CalculateSize();
        if (_buffer.Length < size)
            _buffer = new byte[size];
        head.WriteTo(_buffer.AsSpan(0, size));
        _dirty = true;
        return _buffer.AsMemory(0, size);
    }
}
