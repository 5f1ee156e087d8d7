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

    public long SizeInUseInBytes { get; set; }

    public int Count => _records.Count;

    /// <summary>The number of records read.</summary>
    public int Reads { get; private set; }

    /// <summary>When set, <see cref="Scan"/> returns every record twice, in an order drawn from this source.</summary>
    public Random? ScanOrder { get; set; }

    /// <summary>Called once, at the start of the next read.</summary>
    public Action? AtNextRead { get; set; }

    public RecordInfo Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue)
    {
        Span<byte> head = stackalloc byte[13];
        BinaryPrimitives.WriteInt64LittleEndian(head, revision.Main);
        BinaryPrimitives.WriteInt32LittleEndian(head[8..], revision.Sub);
        head[12] = tombstone ? (byte)1 : (byte)0;
        uint crc = ~Crc32C.Update(Crc32C.Update(~0u, head), keyValue);
        Assert.True(_records.TryAdd(revision, (keyValue.ToArray(), new RecordInfo(tombstone, crc))), $"{revision} written twice");
        SizeInUseInBytes += keyValue.Length;
        return new RecordInfo(tombstone, crc);
    }

    public bool TryRead(in RecordLocation record, IBufferWriter<byte> destination, out RecordInfo info)
    {
        BeginRead();
        Reads++;
        bool found = _records.TryGetValue(record.Revision, out var stored) && stored.Info.Address == record.Address;
        info = stored.Info;
        if (found)
            destination.Write(stored.Bytes);
        return found;
    }

    public int ReadMany(ReadOnlySpan<RecordLocation> records, IRecordVisitor taker)
    {
        BeginRead();
        int taken = 0;
        while (taken < records.Length && _records.TryGetValue(records[taken].Revision, out var stored)
            && stored.Info.Address == records[taken].Address && taker.Take(stored.Info.Tombstone, stored.Bytes))
        {
            taken++;
        }
        Reads += taken;
        return taken;
    }

    public void Release(in RecordLocation record)
    {
        Assert.Equal(_records[record.Revision].Bytes.Length, record.Size);
        SizeInUseInBytes -= record.Size;
        if (dropReleased)
            Remove(record.Revision);
        else
            _released.Add(record.Revision);
    }

    /// <summary>Gives every live record a new address, and makes the old one unreadable.</summary>
    public void MoveAll(IRecordOwner owner)
    {
        foreach ((Revision revision, (byte[] bytes, RecordInfo info)) in _records.ToArray())
        {
            _records[revision] = (bytes, info with { Address = info.Address + 1 });
            if (owner.IsLive(revision, bytes))
                owner.Move(revision, bytes, info.Address + 1);
        }
        owner.PublishMoves();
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

    private void BeginRead()
    {
        Action? action = AtNextRead;
        AtNextRead = null;
        action?.Invoke();
    }
}
