using System.Buffers;
using System.Collections.Concurrent;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Faster;

namespace EtcdNet.Storage.Tests.Support;

/// <summary>Replaces the key index in tests of a bare store. One thread writes, and any thread reads.</summary>
internal sealed class RecordMap(FasterBackend backend) : IRecordOwner
{
    private readonly ConcurrentDictionary<Revision, RecordLocation> _live = new();
    private readonly List<RecordLocation> _moved = [];

    internal RecordLocation this[Revision revision] => _live[revision];

    /// <summary>Creates the map of all records that a store contains.</summary>
    internal static RecordMap Of(FasterBackend backend)
    {
        var map = new RecordMap(backend);
        backend.Scan((revision, info, bytes) => map._live[revision] = new(revision, info.Address, bytes.Length));
        return map;
    }

    public bool IsLive(Revision revision, ReadOnlySpan<byte> keyValue) => _live.ContainsKey(revision);

    public void Move(Revision revision, ReadOnlySpan<byte> keyValue, long address) =>
        _moved.Add(new RecordLocation(revision, address, keyValue.Length));

    public void PublishMoves()
    {
        foreach (RecordLocation record in _moved)
            _live[record.Revision] = record;
        _moved.Clear();
    }

    internal RecordInfo Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue)
    {
        RecordInfo info = backend.Put(revision, tombstone, keyValue);
        _live[revision] = new RecordLocation(revision, info.Address, keyValue.Length);
        return info;
    }

    internal void Release(Revision revision)
    {
        Assert.True(_live.TryRemove(revision, out RecordLocation record));
        backend.Release(record);
    }

    /// <summary>Reads a record, and follows it if collection moves it meanwhile.</summary>
    internal bool TryRead(Revision revision, ArrayBufferWriter<byte> destination, out RecordInfo info)
    {
        info = default;
        for (RecordLocation tried = default; _live.TryGetValue(revision, out var now) && now != tried; tried = now)
        {
            destination.ResetWrittenCount();
            if (backend.TryRead(now, destination, out info))
                return true;
        }
        return false;
    }

    internal int ReadMany(Revision[] revisions, IRecordVisitor taker) =>
        backend.ReadMany([.. revisions.Select(revision => this[revision])], taker);
}
