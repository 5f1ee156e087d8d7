using System.Buffers;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Mvcc.Index;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Reads a range in chunks, and can be rewound to read the same data again. The state stays pinned until
/// <see cref="Dispose"/> or <see cref="Unpin"/>. The output is the encoded <c>kvs</c> fields of a RangeResponse,
/// usually copied directly from the stored records, so the complete response is never in memory. Only
/// <see cref="Unpin"/> is thread-safe.
/// </summary>
public sealed class PinnedRange : IDisposable
{
    private const int LargeRecordBytes = 64 << 10;

    private readonly MvccStore _store;
    private readonly RecordReader _records;
    private readonly RangeRequest _request;
    private readonly ReadView _view;
    private readonly ReadPins.Pin _pin;
    private readonly long _revision;
    private readonly RangeCursor _keys;
    private readonly RecordBuffer _record = new();
    private int _place;
    private long _read;

    /// <exception cref="Errors.EtcdException">FutureRev, Compacted.</exception>
    internal PinnedRange(MvccStore store, RecordReader records, RangeRequest request)
    {
        _store = store;
        _records = records;
        _request = request;
        _pin = store.Pins.Add();
        try
        {
            _view = store.View;
            _revision = _view.Resolve(request.Revision);
            _pin.Settle(_revision);
            Invariant.Check(request.SortTarget != RangeRequest.Types.SortTarget.Value);
            _keys = new RangeCursor(_view.Index, request, _revision);
        }
        catch
        {
            _pin.Dispose();
            throw;
        }
    }

    /// <summary>The view's current revision, for the response header.</summary>
    public long CurrentRevision => _view.CurrentRevision;

    /// <summary>The number of keys in the range, ignoring the limit and filters.</summary>
    public long Count => _keys.Count;

    /// <summary>The number of key-value pairs in the response.</summary>
    public long Pairs => _keys.Selected;

    /// <summary>True if the limit excludes some pairs.</summary>
    public bool More => _keys.Selected < _keys.Matches;

    /// <summary>The number of pairs read so far.</summary>
    public long PairsRead => _read;

    /// <summary>The size of the largest pair that was read or measured individually, as large ones are.</summary>
    public int LargestPair { get; private set; }

    /// <summary>True if all pairs have been read.</summary>
    public bool IsAtEnd => _read == Pairs;

    /// <summary>
    /// The keys that the next read or measurement must scan, or 1 if it is short. Each of them stops before a long
    /// scan, so that the caller can move that to another thread.
    /// </summary>
    public long NextStepCost => IsBeforeScan && !IsAtEnd ? Count : 1;

    private bool IsBeforeScan => _place >= _keys.Batch.Count && _keys.RescansManyKeys;

    /// <summary>
    /// Releases the pin. Reading can continue until a compaction passes the read revision. Thread-safe.
    /// </summary>
    public void Unpin() => _pin.Dispose();

    /// <inheritdoc/>
    public void Dispose()
    {
        _pin.Dispose();
        _record.Dispose();
        _keys.Kept?.Dispose();
    }

    /// <summary>
    /// Keeps the older versions that are found from now until <see cref="Rewind"/>, as far as the budget has spare
    /// memory, so that the next pass need not search for them again.
    /// </summary>
    public void KeepVersions(MemoryReservation memory) => _keys.Kept ??= new KeptVersions(memory);

    /// <summary>Restarts at the first pair.</summary>
    public void Rewind()
    {
        _record.Dispose();
        _read = 0;
        _place = _keys.Batch.Count;
        _keys.Rewind();
    }

    /// <summary>
    /// Appends the next pairs, stopping after <c>pairsMax</c> pairs or once <c>bytesEnough</c> bytes have been added.
    /// </summary>
    /// <returns>How many bytes were added; 0 at the end.</returns>
    /// <exception cref="Errors.EtcdException">Compacted, only after <see cref="Unpin"/>.</exception>
    /// <exception cref="BackendCorruptedException">A record is damaged or missing.</exception>
    public long ReadNext(IBufferWriter<byte> destination, int pairsMax, int bytesEnough)
    {
        long bytes = 0;
        for (int pairs = 0; pairs < pairsMax && bytes < bytesEnough && _read < Pairs && (pairs == 0 || !IsBeforeScan);)
        {
            int read = ReadMany(destination, (int)Math.Min(pairsMax - pairs, Pairs - _read), bytesEnough - bytes, ref bytes);
            if (read == 0)
            {
                int size = Write(Next(), destination);
                (bytes, LargestPair) = (bytes + size, Math.Max(LargestPair, size));
                read = 1;
            }
            pairs += read;
            _read += read;
        }
        // Without the pin, a compaction can run during the read, so check for one afterwards.
        if (_pin.IsReleased)
            _store.ThrowIfCompacted(_revision);
        return bytes;
    }

    /// <summary>
    /// Advances like <see cref="ReadNext"/>, but only returns the encoded size. It reads no record.
    /// </summary>
    /// <exception cref="Errors.EtcdException">Compacted, only after <see cref="Unpin"/>.</exception>
    public long MeasureNext(int pairsMax)
    {
        long bytes = 0;
        for (int pairs = 0; pairs < pairsMax && _read < Pairs && (pairs == 0 || !IsBeforeScan); pairs++, _read++)
        {
            int index = Next();
            int size = _request.KeysOnly ? PairOf(index).CalculateSize() : _keys.Batch.Version(index).Size;
            bytes += NestedField.PrefixSize(size) + size;
            LargestPair = Math.Max(LargestPair, size);
        }
        if (_pin.IsReleased)
            _store.ThrowIfCompacted(_revision);
        return bytes;
    }

    private KeyValue PairOf(int index) =>
        RecordReader.PairOf(UnsafeByteOperations.UnsafeWrap(_keys.Batch.Key(index)), _keys.Batch.Version(index));

    /// <summary>
    /// Copies several consecutive small records to the response with one backend call and returns their number. Returns
    /// 0 if the next pair must be read individually.
    /// </summary>
    private int ReadMany(IBufferWriter<byte> destination, int pairsMax, long bytesEnough, ref long bytes)
    {
        if (_request.KeysOnly)
            return 0;
        KeyBatch batch = UnreadBatch();
        var taker = new RecordCopier(batch, _place, destination);
        (int read, int wanted) = _records.ReadSmall(batch, _place, pairsMax, bytesEnough, taker);
        // If collection has moved records, the index has better locations than the kept versions.
        if (read < wanted)
            _keys.Kept?.Dispose();
        _place += read;
        bytes += taker.Bytes;
        return read;
    }

    // Returns the index of the next pair in the batch.
    private int Next()
    {
        UnreadBatch();
        return _place++;
    }

    private KeyBatch UnreadBatch()
    {
        if (_place < _keys.Batch.Count)
            return _keys.Batch;
        bool moved = _keys.MoveNext();
        _place = moved ? 0 : _keys.Batch.Count;
        if (_pin.IsReleased)
            _store.ThrowIfCompacted(_revision);
        return moved ? _keys.Batch : throw new InvariantException($"a range of {Pairs} pairs ended after {_read}");
    }

    private int Write(int index, IBufferWriter<byte> destination)
    {
        if (_request.KeysOnly)
        {
            KeyValue pair = PairOf(index);
            int size = pair.CalculateSize();
            Span<byte> whole = destination.GetSpan(NestedField.PrefixBytesMax + size);
            int prefix = NestedField.WritePrefix(whole, RangeResponse.KvsFieldNumber, size);
            pair.WriteTo(whole.Slice(prefix, size));
            destination.Advance(prefix + size);
            return prefix + size;
        }
        ReadRecord(index);
        return _record.WrittenSpan.Length >= LargeRecordBytes && destination is IPooledBufferWriter pooled
            ? Move(pooled)
            : Write(_record.WrittenSpan, destination);
    }

    private int Move(IPooledBufferWriter destination)
    {
        int size = _record.WrittenSpan.Length;
        int prefix = NestedField.WritePrefix(destination.GetSpan(NestedField.PrefixBytesMax), RangeResponse.KvsFieldNumber, size);
        destination.Advance(prefix);
        _record.MoveTo(destination);
        return prefix + size;
    }

    private static int Write(ReadOnlySpan<byte> record, IBufferWriter<byte> destination)
    {
        Span<byte> span = destination.GetSpan(NestedField.PrefixBytesMax + record.Length);
        int length = NestedField.WritePrefix(span, RangeResponse.KvsFieldNumber, record.Length);
        record.CopyTo(span[length..]);
        destination.Advance(length + record.Length);
        return length + record.Length;
    }

    private void ReadRecord(int index)
    {
        try
        {
            _records.Verify(_keys.Batch.Key(index).Span, _keys.Batch.Version(index), _record);
        }
        catch (RecordMissingException missing)
        {
            throw _store.Explain(missing, _revision);
        }
    }

    /// <summary>Copies records directly from the store into the response.</summary>
    private sealed class RecordCopier(KeyBatch batch, int place, IBufferWriter<byte> destination) : IRecordVisitor
    {
        public long Bytes { get; private set; }

        public bool Take(bool isTombstone, ReadOnlySpan<byte> keyValue)
        {
            if (isTombstone || !KeyValueCodec.IsExactly(keyValue, batch.Key(place).Span, batch.Version(place), out _))
                return false;
            Bytes += Write(keyValue, destination);
            place++;
            return true;
        }
    }
}
