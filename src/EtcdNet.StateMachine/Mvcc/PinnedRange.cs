using System.Buffers;
using System.Runtime.InteropServices;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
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
    private const int PairsPerScan = 256;
    private const int PairsPerRead = 64;
    private const int LargeRecordBytes = 64 << 10;

    private readonly MvccStore _store;
    private readonly RecordReader _records;
    private readonly RangeRequest _request;
    private readonly ReadView _view;
    private readonly ReadPins.Pin _pin;
    private readonly long _revision;
    private readonly List<RangeReader.Found>? _ordered;
    private readonly List<RangeReader.Found> _scanned;
    private readonly RecordBuffer _record = new();
    private int _place;
    private long _read;
    private ReadOnlyMemory<byte>? _from;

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
            KeyRange range = KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory);
            Count = Index.IndexReader.Count(_view.Root, range, _revision);
            long left = Count;
            if (!RangeReader.IsInKeyOrder(request))
            {
                _ordered = RangeReader.Order(request, _view.Root, range, _revision);
                left = _ordered.Count;
            }
            Pairs = request.Limit > 0 ? Math.Min(request.Limit, left) : left;
            More = Pairs < left;
            _scanned = new List<RangeReader.Found>(_ordered is null ? (int)Math.Min(Pairs, PairsPerScan) : 0);
            Rewind();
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
    public long Count { get; }

    /// <summary>The number of key-value pairs in the response.</summary>
    public long Pairs { get; }

    /// <summary>True if the limit excludes some pairs.</summary>
    public bool More { get; }

    /// <summary>The number of pairs read so far.</summary>
    public long PairsRead => _read;

    /// <summary>The size of the largest pair that was read or measured individually, as large ones are.</summary>
    public int LargestPair { get; private set; }

    /// <summary>True if all pairs have been read.</summary>
    public bool IsAtEnd => _read == Pairs;

    /// <summary>
    /// Releases the pin. Reading can continue until a compaction passes the read revision. Thread-safe.
    /// </summary>
    public void Unpin() => _pin.Dispose();

    /// <inheritdoc/>
    public void Dispose()
    {
        _pin.Dispose();
        _record.Dispose();
    }

    /// <summary>Restarts at the first pair.</summary>
    public void Rewind()
    {
        _record.Dispose();
        _read = 0;
        _place = 0;
        _scanned.Clear();
        _from = _request.Key.Memory;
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
        for (int pairs = 0; pairs < pairsMax && bytes < bytesEnough && _read < Pairs;)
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
    /// Advances like <see cref="ReadNext"/>, but only returns the encoded size. Most sizes come from the index without
    /// a read.
    /// </summary>
    /// <exception cref="Errors.EtcdException">Compacted, only after <see cref="Unpin"/>.</exception>
    /// <exception cref="BackendCorruptedException">A record is damaged or missing.</exception>
    public long MeasureNext(int pairsMax)
    {
        long bytes = 0;
        for (int pairs = 0; pairs < pairsMax && _read < Pairs; pairs++, _read++)
        {
            RangeReader.Found found = Next();
            int size = _request.KeysOnly ? PairOf(found).CalculateSize() : SizeOf(found);
            bytes += NestedField.PrefixSize(size) + size;
            LargestPair = Math.Max(LargestPair, size);
        }
        if (_pin.IsReleased)
            _store.ThrowIfCompacted(_revision);
        return bytes;
    }

    private int SizeOf(in RangeReader.Found found)
    {
        if (found.Version.Size > 0)
            return found.Version.Size;
        ReadRecord(found);
        return _record.WrittenSpan.Length;
    }

    private KeyValue PairOf(in RangeReader.Found found)
    {
        try
        {
            return _records.Read(found.Item, found.Version, withValue: false);
        }
        catch (RecordMissingException missing)
        {
            throw _store.Explain(missing, _revision);
        }
    }

    /// <summary>
    /// Copies several consecutive small records to the response with one backend call and returns their number. Returns
    /// 0 if the next pair must be read individually.
    /// </summary>
    private int ReadMany(IBufferWriter<byte> destination, int pairsMax, long bytesEnough, ref long bytes)
    {
        if (_request.KeysOnly)
            return 0;
        if (_ordered is null && _place == _scanned.Count)
            ScanIndex();
        ReadOnlySpan<RangeReader.Found> next = CollectionsMarshal.AsSpan(_ordered ?? _scanned)[_place..];
        Span<Revision> revisions = stackalloc Revision[PairsPerRead];
        int count = 0;
        // Stop at the first large record. Its Size is 0, because the index stores sizes only for small records.
        for (long size = 0; count < Math.Min(pairsMax, Math.Min(PairsPerRead, next.Length)) && size < bytesEnough && next[count].Version.Size > 0; count++)
        {
            revisions[count] = next[count].Version.Revision;
            size += next[count].Version.Size;
        }
        if (count < 2)
            return 0;
        var taker = new RecordCopier(_ordered ?? _scanned, _place, destination);
        int read = _records.ReadMany(revisions[..count], taker);
        _place += read;
        bytes += taker.Bytes;
        return read;
    }

    private RangeReader.Found Next()
    {
        if (_ordered is not null)
            return _ordered[_place++];
        if (_place == _scanned.Count)
            ScanIndex();
        return _scanned[_place++];
    }

    private void ScanIndex()
    {
        _scanned.Clear();
        _place = 0;
        if (_from is { } from)
            RangeReader.Collect(_view.Root, KeyRange.Of(from, _request.RangeEnd.Memory), _revision, Math.Min(Pairs - _read, PairsPerScan), _scanned);
        if (_scanned.Count == 0)
        {
            if (_pin.IsReleased)
                _store.ThrowIfCompacted(_revision);
            throw new InvariantException($"a pinned range of {Pairs} pairs ended after {_read}");
        }
        byte[] last = _scanned[^1].Item.Key;
        byte[] next = new byte[last.Length + 1];
        last.CopyTo(next, 0);
        _from = next;
    }

    private int Write(in RangeReader.Found found, IBufferWriter<byte> destination)
    {
        if (_request.KeysOnly)
        {
            KeyValue pair = PairOf(found);
            int size = pair.CalculateSize();
            Span<byte> whole = destination.GetSpan(NestedField.PrefixBytesMax + size);
            int prefix = NestedField.WritePrefix(whole, RangeResponse.KvsFieldNumber, size);
            pair.WriteTo(whole.Slice(prefix, size));
            destination.Advance(prefix + size);
            return prefix + size;
        }
        ReadRecord(found);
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

    private void ReadRecord(in RangeReader.Found found)
    {
        _record.Clear();
        try
        {
            _records.Verify(found.Item, found.Version, _record);
        }
        catch (RecordMissingException missing)
        {
            throw _store.Explain(missing, _revision);
        }
    }

    /// <summary>Copies records directly from the store into the response.</summary>
    private sealed class RecordCopier(
        List<RangeReader.Found> found, int place, IBufferWriter<byte> destination) : IRecordVisitor
    {
        public long Bytes { get; private set; }

        public bool Take(bool isTombstone, ReadOnlySpan<byte> keyValue)
        {
            ref readonly RangeReader.Found wanted = ref CollectionsMarshal.AsSpan(found)[place];
            if (!RecordReader.MatchesIndex(wanted.Item, wanted.Version, isTombstone, keyValue))
                return false;
            Bytes += Write(keyValue, destination);
            place++;
            return true;
        }
    }
}
