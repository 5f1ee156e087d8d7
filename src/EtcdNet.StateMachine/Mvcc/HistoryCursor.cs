using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Mvcc.Index;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Iterates over the events of a key range in revision order, in a limited number of bytes.</summary>
internal sealed class HistoryCursor : IHistoryCursor
{
    private const int RowsMin = 32;
    private const int ScansMax = 64;

    private readonly MvccStore _store;
    private readonly long _to;
    private readonly RevisionWindow _window;
    private readonly RecordBuffer _record = new();
    private int _next;

    public HistoryCursor(MvccStore store, KeyRange range, long from, long to, long bytesMax)
    {
        (_store, _to) = (store, to);
        int rows = (int)Math.Clamp(bytesMax / RevisionWindow.RowBytes, RowsMin, Array.MaxLength);
        _window = new RevisionWindow(range, new Revision(to + 1, 0), rows);
        _window.Reset(new Revision(from, 0));
    }

    /// <inheritdoc/>
    public long Bytes => _window.Bytes;

    private long NextMain => _next < _window.Count ? _window[_next].Revision.Main : _window.End.Main;

    /// <summary>See <see cref="IHistory.CursorBytesWanted"/>.</summary>
    public static long BytesWantedFor(long records) => 2 * records * RevisionWindow.RowBytes / ScansMax;

    /// <inheritdoc/>
    public int PeekRecordBytes()
    {
        while (NextMain <= _to && _next == _window.Count)
            FillWindow(_window.End);
        return NextMain <= _to ? _window[_next].Size : 0;
    }

    /// <inheritdoc/>
    public long ReadNext(List<StoreEvent> events, int maxEvents, bool canSplit = false)
    {
        // A cursor that waits for its next read must not keep the array of a large record.
        using RecordBuffer record = _record;
        int start = events.Count;
        long main = NextMain - 1;
        while (NextMain <= _to)
        {
            if (events.Count - start >= maxEvents && (canSplit || NextMain > main))
                return Math.Min(main, NextMain - 1);
            if (_next == _window.Count)
            {
                FillWindow(_window.End);
                continue;
            }
            main = NextMain;
            events.Add(ReadEvent());
            _next++;
        }
        return _to;
    }

    /// <inheritdoc/>
    public void Dispose() => _record.Dispose();

    // The window has no keys, so they come from the records, even for a deletion.
    private StoreEvent ReadEvent()
    {
        Revision revision = _window[_next].Revision;
        while (!_store.Records.TryReadBytes(_window[_next], _window.IsTombstone(_next), _record))
        {
            // Collection or a snapshot may have moved the record since the window was filled.
            RecordLocation tried = _window[_next];
            FillWindow(revision);
            if (_window.Count == 0 || _window[0].Revision != revision || _window[0] == tried)
                throw Missing(revision);
        }
        if (!KeyValueCodec.TryDecode(_record.WrittenSpan, out RecordFields fields))
            throw new BackendCorruptedException(revision, "it is not a valid KeyValue");
        if (!_store.View.Index.TryGetChange(fields.Key, revision, out KeyVersion version, out var previous))
            throw Missing(revision);
        // A compaction may have removed only the previous version.
        _store.ThrowIfCompacted(version.Main);
        if (version.IsTombstone)
        {
            KeyValue deleted = RecordReader.PairOf(ByteString.CopyFrom(fields.Key), version);
            return new StoreEvent(revision, Event.Types.EventType.Delete, deleted, previous);
        }
        byte[] encoded = EncodePut(_record.WrittenSpan);
        KeyValue pair = RecordReader.PairOf(SliceOf(encoded, fields.Key), version);
        pair.Value = SliceOf(encoded, fields.Value);
        return new StoreEvent(revision, Event.Types.EventType.Put, pair, previous)
        {
            Encoded = KeyValueCodec.IsExactly(_record.WrittenSpan, fields.Key, version, out _) ? encoded : null,
        };
    }

    // A record is a serialized KeyValue, and the type of a put is the default, so only two prefixes are missing.
    private static byte[] EncodePut(ReadOnlySpan<byte> record)
    {
        int size = NestedField.PrefixSize(record.Length) + record.Length;
        byte[] encoded = LargeObjects.NewBytes(NestedField.PrefixSize(size) + size);
        int at = NestedField.WritePrefix(encoded, WatchResponse.EventsFieldNumber, size);
        at += NestedField.WritePrefix(encoded.AsSpan(at), Event.KvFieldNumber, record.Length);
        record.CopyTo(encoded.AsSpan(at));
        return encoded;
    }

    // Returns the bytes of a field of the current record from an array that ends with a copy of that record.
    private ByteString SliceOf(byte[] encoded, ReadOnlySpan<byte> field) =>
        _record.WrittenSpan.Overlaps(field, out int offset)
            ? UnsafeByteOperations.UnsafeWrap(
                encoded.AsMemory(encoded.Length - _record.WrittenSpan.Length + offset, field.Length))
            : ByteString.Empty;

    // At the compact revision itself, only the newest change of each key is retained. Pass the revision before it, so
    // that a record that is missing there counts as compacted rather than corrupted.
    private Exception Missing(Revision revision) =>
        _store.Explain(new RecordMissingException(revision), revision.Main - 1);

    private void FillWindow(Revision start)
    {
        _window.Fill(_store.View.Index, start);
        _next = 0;
        if (start.Main >= _store.View.CompactRevision)
            return;
        // After a compaction, the window is incomplete and must not be read.
        _window.Reset(start);
        _store.ThrowIfCompacted(start.Main);
    }
}
