using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>
/// One run of a member without Raft or its threads. It uses the real WAL, store, checkpoints and state machine, and the
/// test triggers each step.
/// </summary>
internal sealed class Life : IDisposable
{
    internal const string Data = "/data";
    internal const string IndexFile = Data + "/member/store/0000000000000001/summary.0001000000000000";
    internal const string IndexProblem = "cannot use the saved key index";
    private static readonly WalMetadata s_identity = new(7, 9);
    private Task<CheckpointResult>? _checkpoint;

    internal Life(IDisk disk, int segmentBits = 21, bool usesSummaries = false, string directory = Data)
    {
        Store = MemberFiles.Open(disk, directory, new MemberFilesOptions
        {
            CatchUpEntries = 5,
            Wal = new WalOptions { SegmentBytes = 6 << 20, PrepareAhead = false },
            Faster = new FasterOptions
            {
                PageBits = 21,
                MemoryBits = 22, // two pages, as with a small heap
                SegmentBits = segmentBits,
                SummarizedBytesMin = usesSummaries ? 0 : long.MaxValue,
                RecordsPerSavedIndex = 16,
            },
        });
        try
        {
            Store.Start(s_identity, Load);
            foreach (Entry entry in Store.Contents.Entries)
                Apply(entry);
        }
        catch
        {
            Store.Dispose();
            throw;
        }
    }

    internal MemberFiles Store { get; }

    internal StateMachine.StateMachine Machine { get; private set; } = null!;

    internal ulong LastIndex => Store.Wal.LastIndex;

    internal long CollectedBytes { get; private set; }

    /// <summary>Whether the key index was loaded from its image, without scanning the records in the image.</summary>
    internal bool UsedSavedIndex { get; private set; }

    /// <summary>The number of records and further parts that recovery scanned to build the key index.</summary>
    internal long ScannedRecords { get; private set; }

    public void Dispose() => Store.Dispose();

    /// <summary>Saves the requests in one group commit and applies them.</summary>
    internal void Write(params IReadOnlyList<InternalRaftRequest> requests)
    {
        ulong index = LastIndex;
        List<Entry> entries = [.. requests.Select(request => new Entry(EntryType.Normal, 1, ++index, request.ToByteArray()))];
        Store.Wal.Save(new HardState(1, 7, LastIndex), entries);
        foreach (Entry entry in entries)
            Apply(entry);
    }

    internal void Put(string key, int bytes) =>
        Write(new InternalRaftRequest { Put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[bytes]) } });

    internal void Delete(string key) =>
        Write(new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(key) } });

    internal void Compact(long revision)
    {
        Write(new InternalRaftRequest { Compaction = new CompactionRequest { Revision = revision } });
        while (Machine.Compactor.Step(100))
        {
        }
    }

    internal CollectResult Collect(long budgetBytes)
    {
        CollectResult result = Store.Backend.CollectStep(Machine.Store, budgetBytes);
        CollectedBytes += result.ScannedBytes;
        return result;
    }

    /// <summary>Begins a checkpoint unless one is running.</summary>
    internal void BeginCheckpoint(bool savesIndex = false)
    {
        if (_checkpoint is null)
            _checkpoint = Store.Checkpointer.Begin(Machine.Capture(), savesIndex ? Machine.Store.CaptureIndex() : null);
        else if (_checkpoint.IsCompleted)
            FinishCheckpoint();
    }

    /// <summary>Waits for the running checkpoint and releases the WAL segments that are no longer needed.</summary>
    internal void FinishCheckpoint()
    {
        if (_checkpoint is null)
            return;
        CheckpointResult result = _checkpoint.GetAwaiter().GetResult();
        _checkpoint = null;
        Store.Wal.ReleaseBefore(result.LowestNeededIndex);
    }

    internal void Checkpoint(bool savesIndex = false)
    {
        FinishCheckpoint();
        BeginCheckpoint(savesIndex);
        FinishCheckpoint();
    }

    internal IEnumerable<string> Dump(long revision)
    {
        ByteString all = ByteString.CopyFrom(0);
        return Machine.Store.Range(new RangeRequest { Key = all, RangeEnd = all, Revision = revision }).Kvs.Select(VersionList.Line);
    }

    internal List<string> History()
    {
        var events = new List<StoreEvent>();
        long from = Machine.Store.CompactRevision + 1;
        long to = Machine.Store.CurrentRevision;
        if (from <= to)
        {
            using IHistoryCursor cursor = Machine.Store.Open(new byte[1], new byte[1], from, to);
            while (cursor.ReadNext(events, 100) < to)
            {
            }
        }

        return [.. events.Select(change => VersionList.Change(change.Revision, change.KeyValue.Key.ToStringUtf8(), change.KeyValue.Version, change.KeyValue.Value.Span))];
    }

    /// <summary>Sums the sizes of the records that the index references.</summary>
    internal long CountBytesInUse()
    {
        var seen = new HashSet<Revision>();
        long bytes = 0;
        Store.Backend.Scan((revision, _, record) =>
        {
            if (Machine.Store.IsLive(revision, record) && seen.Add(revision))
                bytes += Records.RecordSize.Of(record.Length);
        });
        return bytes;
    }

    private void Load(FasterBackend backend, Checkpoint? checkpoint)
    {
        Machine = new StateMachine.StateMachine(backend, minLeaseTtl: 2);
        if (checkpoint is null)
            return;
        try
        {
            Machine.Restore(checkpoint.Image, backend.RecoveredRecords);
            UsedSavedIndex = backend.RecoveredRecords.SavedIndex is not null;
            ScannedRecords = backend.RecordsAfterSavedIndex;
        }
        catch (StateCorruptedException damaged)
        {
            throw new InvalidDataException(damaged.Message, damaged);
        }
    }

    private void Apply(in Entry entry)
    {
        ApplyResult result = Machine.Apply(entry.Index, entry.Term, InternalRaftRequest.Parser.ParseFrom(entry.Data.Span));
        Assert.Null(result.Error);
    }
}
