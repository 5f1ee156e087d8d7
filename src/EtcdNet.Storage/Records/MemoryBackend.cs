using System.Buffers;
using System.Collections.Concurrent;
using EtcdNet.Memory;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Storage.Records;

/// <summary>
/// An in-memory backend for tests and the simulator. It reports the same checksums and sizes as <c>FasterBackend</c>.
/// </summary>
public sealed class MemoryBackend : IBackend, IRecordSource
{
    private readonly ConcurrentDictionary<Revision, (byte[] Bytes, bool Tombstone, uint Crc)> _records = new();
    private long _size;
    private long _sizeInUse;

    /// <inheritdoc/>
    public long SizeInBytes => Interlocked.Read(ref _size);

    /// <inheritdoc/>
    public long SizeInUseInBytes
    {
        get => Interlocked.Read(ref _sizeInUse);
        set => Interlocked.Exchange(ref _sizeInUse, value);
    }

    /// <summary>The number of live records, which are those that compaction has not released.</summary>
    public int Count => _records.Count;

    /// <inheritdoc/>
    public long StoredSizeOf(int keyValueBytes) => RecordSize.Of(keyValueBytes);

    /// <inheritdoc/>
    public RecordInfo Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue)
    {
        uint crc = CrcOf(revision, tombstone, keyValue);
        if (!_records.TryAdd(revision, (keyValue.ToArray(), tombstone, crc)))
            throw new InvalidOperationException($"revision {revision} was written before");
        Interlocked.Add(ref _size, RecordSize.Of(keyValue.Length));
        Interlocked.Add(ref _sizeInUse, RecordSize.Of(keyValue.Length));
        return new RecordInfo(tombstone, crc);
    }

    /// <inheritdoc/>
    public bool TryRead(in RecordLocation record, IBufferWriter<byte> destination, out RecordInfo info)
    {
        info = default;
        if (!_records.TryGetValue(record.Revision, out (byte[] Bytes, bool Tombstone, uint Crc) stored))
            return false;
        destination.Write(stored.Bytes);
        info = new RecordInfo(stored.Tombstone, stored.Crc);
        return true;
    }

    /// <inheritdoc/>
    public int ReadMany(ReadOnlySpan<RecordLocation> records, IRecordVisitor taker)
    {
        int taken = 0;
        while (taken < records.Length && _records.TryGetValue(records[taken].Revision, out var stored)
            && taker.Take(stored.Tombstone, stored.Bytes))
        {
            taken++;
        }
        return taken;
    }

    /// <inheritdoc/>
    public void Release(in RecordLocation record)
    {
        if (!_records.TryRemove(record.Revision, out (byte[] Bytes, bool Tombstone, uint Crc) stored))
            throw new InvalidOperationException($"revision {record.Revision} is not there to be released");
        Interlocked.Add(ref _size, -RecordSize.Of(stored.Bytes.Length));
        Interlocked.Add(ref _sizeInUse, -RecordSize.Of(stored.Bytes.Length));
    }

    /// <inheritdoc/>
    public void Scan(RecordVisitor visitor)
    {
        foreach ((Revision revision, (byte[] bytes, bool tombstone, uint crc)) in _records)
            visitor(revision, new RecordInfo(tombstone, crc), bytes);
    }

    private static uint CrcOf(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue)
    {
        int parts = RecordCodec.PartCount(keyValue.Length);
        byte[] scratch = BoundedArrayPool.Instance.Rent(RecordCodec.HeaderBytes + RecordCodec.PartBytesMax);
        uint crc = 0;
        for (int part = 0; part < parts; part++)
            crc = RecordCodec.Combine(crc, part, RecordCodec.Encode(scratch, revision, part, parts, tombstone, RecordCodec.Part(keyValue, part)));
        BoundedArrayPool.Instance.Return(scratch);
        return crc;
    }
}
