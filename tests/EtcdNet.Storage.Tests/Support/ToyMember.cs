using System.Buffers;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage.Tests.Support;

/// <summary>
/// A minimal member that stores entry i as revision i. It recovers like a real member (scan, compare count and
/// checksum, replay) and can verify that every entry is readable.
/// </summary>
internal sealed class ToyMember : IDisposable
{
    internal static readonly MemberFilesOptions KillOptions = OptionsOf(1 << 20);
    internal static readonly MemberFilesOptions SimOptions = OptionsOf(64 << 10);
    internal static readonly WalMetadata Identity = new(7, 9);
    private readonly Dictionary<Revision, RecordLocation> _known = [];
    private ulong _sum;

    internal ToyMember(IDisk disk, string directory, MemberFilesOptions options)
    {
        Store = MemberFiles.Open(disk, directory, options);
        try
        {
            Store.Start(Identity, Load);
            foreach (Entry entry in Store.Contents.Entries)
            {
                if (!_known.ContainsKey(new Revision((long)entry.Index, 0)))
                    Apply(entry);
            }
        }
        catch
        {
            Store.Dispose();
            throw;
        }
    }

    internal MemberFiles Store { get; }

    internal ulong LastIndex => Store.Wal.LastIndex;

    internal int RecordCount => _known.Count;

    public void Dispose() => Store.Dispose();

    internal static byte[] BytesOf(ulong index, int bytesMax)
    {
        var random = new Random((int)index);
        byte[] bytes = new byte[random.Next(bytesMax)];
        random.NextBytes(bytes);
        return bytes;
    }

    /// <summary>Fills a backend with the state of a peer that has applied entries up to the given index.</summary>
    internal static StateImage Fill(FasterBackend backend, ulong index, ulong term, int bytesMax)
    {
        ulong sum = 0;
        for (ulong revision = 1; revision <= index; revision++)
            sum += backend.Put(new Revision((long)revision, 0), false, BytesOf(revision, bytesMax)).Crc;
        return new StateImage(index, term, (long)index, 0, 0, (long)index, sum, new byte[10]);
    }

    /// <summary>Saves entries in one group commit and applies them.</summary>
    internal void Write(Random random, int count, int bytesMax)
    {
        ulong first = LastIndex + 1;
        List<Entry> entries = [.. Enumerable.Range(0, count).Select(i => new Entry(EntryType.Normal, 1, first + (ulong)i, BytesOf(first + (ulong)i, bytesMax)))];
        Store.Wal.Save(new HardState(1, 1, first - 1), entries);
        foreach (Entry entry in entries)
            Apply(entry);
        if (random.Next(20) == 0)
            Store.Wal.ReleaseBefore(Store.Checkpointer.LowestNeededIndex);
    }

    internal Task<CheckpointResult> Checkpoint() =>
        Store.Checkpointer.Begin(new StateImage(LastIndex, 1, (long)LastIndex, 0, 0, _known.Count, _sum, new byte[10]));

    /// <summary>Applies one more entry without saving it, and resets the WAL to the result.</summary>
    internal void Reset(int bytesMax)
    {
        ulong index = LastIndex + 1;
        Apply(new Entry(EntryType.Normal, 1, index, BytesOf(index, bytesMax)));
        var image = new StateImage(index, 1, (long)index, 0, 0, _known.Count, _sum, new byte[10]);
        Store.ResetTo(image, new HardState(1, 1, index));
    }

    internal void AssertComplete(ulong atLeast, int bytesMax)
    {
        Assert.True(LastIndex >= atLeast, $"entry {atLeast} was acknowledged, the log ends at {LastIndex}");
        for (ulong index = 1; index <= LastIndex; index++)
        {
            var read = new ArrayBufferWriter<byte>();
            bool found = _known.TryGetValue(new Revision((long)index, 0), out RecordLocation record)
                && Store.Backend.TryRead(record, read, out _);
            Assert.True(found, $"revision {index} of {LastIndex} is gone");
            Assert.True(read.WrittenSpan.SequenceEqual(BytesOf(index, bytesMax)));
        }
    }

    private static MemberFilesOptions OptionsOf(int segmentBytes) => new()
    {
        CatchUpEntries = 5,
        Wal = new WalOptions { SegmentBytes = segmentBytes, PrepareAhead = false },
        Faster = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 21 },
    };

    private void Load(FasterBackend backend, Checkpoint? checkpoint)
    {
        _known.Clear();
        _sum = 0;
        if (checkpoint is null)
            return;
        backend.Scan((revision, info, bytes) =>
        {
            if (_known.TryAdd(revision, new RecordLocation(revision, info.Address, bytes.Length)))
                _sum += info.Crc;
        });
        if (_known.Count != checkpoint.Image.RecordCount || _sum != checkpoint.Image.RecordCrcSum)
            throw new InvalidDataException($"{_known.Count} records instead of {checkpoint.Image.RecordCount}");
    }

    private void Apply(Entry entry)
    {
        var revision = new Revision((long)entry.Index, 0);
        RecordInfo info = Store.Backend.Put(revision, false, entry.Data.Span);
        _sum += info.Crc;
        _known[revision] = new RecordLocation(revision, info.Address, entry.Data.Length);
    }
}
