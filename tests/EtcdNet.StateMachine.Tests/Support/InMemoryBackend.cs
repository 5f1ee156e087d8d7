using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine.Tests.Support;

/// <summary>
/// An in-memory backend. Released records are dropped immediately, or kept until <see cref="Purge"/> as in a real
/// backend.
/// </summary>
internal sealed class InMemoryBackend(bool dropReleased = false) : IBackend, IRecordSource
{
    private readonly ConcurrentDictionary<Revision, (byte[] Bytes, RecordInfo Info)> _records = new();
    private readonly List<Revision> _released = [];

    public long SizeInBytes => _records.Values.Sum(static record => (long)record.Bytes.Length);

    public long SizeInUseInBytes => SizeInBytes;

    public int Count => _records.Count;

    /// <summary>The number of records read.</summary>
    public int Reads { get; private set; }

    /// <summary>When set, <see cref="Scan"/> returns every record twice, in an order drawn from this source.</summary>
    public Random? ScanOrder { get; set; }

    /// <summary>Called once, at the start of the next read.</summary>
    public Action? AtNextRead { get; set; }

    public uint Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue)
    {
        Span<byte> head = stackalloc byte[13];
        BinaryPrimitives.WriteInt64LittleEndian(head, revision.Main);
        BinaryPrimitives.WriteInt32LittleEndian(head[8..], revision.Sub);
        head[12] = tombstone ? (byte)1 : (byte)0;
        uint crc = ~Crc32C.Update(Crc32C.Update(~0u, head), keyValue);
        Assert.True(_records.TryAdd(revision, (keyValue.ToArray(), new RecordInfo(tombstone, crc))), $"{revision} written twice");
        return crc;
    }

    public bool TryRead(Revision revision, IBufferWriter<byte> destination, out RecordInfo info)
    {
        Action? action = AtNextRead;
        AtNextRead = null;
        action?.Invoke();
        Reads++;
        bool found = _records.TryGetValue(revision, out (byte[] Bytes, RecordInfo Info) record);
        info = record.Info;
        if (found)
            destination.Write(record.Bytes);
        return found;
    }

    public int ReadMany(ReadOnlySpan<Revision> revisions, IRecordVisitor taker)
    {
        int taken = 0;
        while (taken < revisions.Length && _records.TryGetValue(revisions[taken], out (byte[] Bytes, RecordInfo Info) record)
            && taker.Take(record.Info.Tombstone, record.Bytes))
        {
            taken++;
        }
        Reads += taken;
        return taken;
    }

    public uint Release(Revision revision)
    {
        uint crc = _records[revision].Info.Crc;
        if (dropReleased)
            Assert.True(_records.TryRemove(revision, out _));
        else
            _released.Add(revision);
        return crc;
    }

    /// <summary>Drops the released records.</summary>
    public void Purge()
    {
        foreach (Revision revision in _released)
            _records.TryRemove(revision, out _);
        _released.Clear();
    }

    /// <summary>Drops the records after a checkpoint's revision, as a restart does before it replays the log.</summary>
    public void DropAfter(long revision)
    {
        foreach (Revision later in _records.Keys.Where(key => key.Main > revision).ToList())
            _records.TryRemove(later, out _);
    }

    public void Remove(Revision revision) => Assert.True(_records.TryRemove(revision, out _));

    public void Change(Revision revision, Func<byte[], byte[]> change)
    {
        (byte[] bytes, RecordInfo info) = _records[revision];
        _records[revision] = (change(bytes), info with { Crc = info.Crc + 1 });
    }

    public void Scan(RecordVisitor visitor)
    {
        Revision[] order = [.. _records.Keys.Order()];
        if (ScanOrder is not null)
        {
            order = [.. order, .. order];
            ScanOrder.Shuffle(order);
        }
        foreach (Revision revision in order)
            visitor(revision, _records[revision].Info, _records[revision].Bytes);
    }
}
