using System.Buffers;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Faster;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;
using FASTER.core;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>
/// Tests records whose hashes collide in the record index, or in FASTER's index, which older stores use.
/// </summary>
public sealed class CollisionTests : IDisposable
{
    // With three times this many records, a few dozen collide in a 2 MiB index.
    private const int Records = 60_000;

    private static readonly FasterOptions s_options = new() { PageBits = 21, MemoryBits = 23, SegmentBits = 22 };
    private readonly TempDirectory _directory = new();
    private readonly FileDisk _disk = FileDisk.Create();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Every_record_is_found_after_restarts_and_by_an_earlier_release()
    {
        int written = 0;
        for (int life = 0; life < 3; life++)
        {
            await LiveAsync(backend =>
            {
                Assert.Empty(Missing(backend, written));
                Write(backend, written, written += Records);
                Assert.Empty(Missing(backend, written));
            });
        }

        RevisionKey[] keys = [.. Enumerable.Range(0, written).Select(static number => new RevisionKey(RevisionOf(number), 0))];
        Assert.InRange(written - keys.DistinctBy(static key => key.Hash & RecordLinks.MaskMin).Count(), 10, 100);
        Assert.Empty(MissingInFastersIndex(keys, indexBytes: 2 << 20));
        Assert.Empty(MissingInFastersIndex(keys, indexBytes: 4 << 20));
    }

    [Fact]
    public async Task Records_with_the_same_hash_are_told_apart_in_memory_and_on_the_disk()
    {
        var seen = new Dictionary<ulong, int>();
        int second = Enumerable.Range(Records, 50_000_000).First(number => !seen.TryAdd(HashOf(number), number));
        int first = seen[HashOf(second)];
        await LiveAsync(backend =>
        {
            Write(backend, first, first + 1);
            Assert.False(backend.TryRead(RevisionOf(second), new ArrayBufferWriter<byte>(), out _));
            Write(backend, second, second + 1);
            Assert.True(Has(backend, first) && Has(backend, second));
            Write(backend, 0, Records);
            Assert.True(Has(backend, first) && Has(backend, second));
        });
        await LiveAsync(backend => Assert.True(Has(backend, first) && Has(backend, second)));

        static ulong HashOf(int number) => new RevisionKey(RevisionOf(number), 0).Hash;
    }

    [Fact]
    public async Task Recovered_records_are_released_and_collected()
    {
        await LiveAsync(static backend => Write(backend, 0, Records));
        int[] dead = [.. Enumerable.Range(0, Records).Where(static number => number % 2 == 0)];
        await LiveAsync(backend =>
        {
            foreach (int number in dead)
                backend.Release(RevisionOf(number));
            long end = backend.TailAddress;
            backend.EndPage();
            backend.FlushUntil(backend.TailAddress);
            while (backend.BeginAddress < end)
                Assert.NotEqual(0, backend.CollectStep(static (_, bytes) => BitConverter.ToInt32(bytes) % 2 == 1, 1 << 20).ScannedBytes);
            Assert.Equal(dead, Missing(backend, Records));
        });
        await LiveAsync(backend => Assert.Equal(dead, Missing(backend, Records)));
        Assert.Empty(MissingInFastersIndex(Enumerable.Range(0, Records).Except(dead).Select(static number => new RevisionKey(RevisionOf(number), 0)), 2 << 20));
    }

    [Theory]
    [InlineData(2, 0, 0, 0xC99D164ADDFF6DC2UL)]
    [InlineData(5_000_000_000, 127, 1, 0x468A607A00BF9B52UL)]
    public void The_hash_is_that_of_format_1(long main, int sub, int part, ulong hash)
    {
        var key = new RevisionKey(new Revision(main, sub), part);
        Assert.Equal(hash & 0xFFFC000003FFFFFF, (ulong)new EarlierComparer().GetHashCode64(ref key));
    }

    [Theory]
    [InlineData(0, 2)]
    [InlineData(174_762, 2)]
    [InlineData(174_763, 4)]
    [InlineData(10_000_000, 128)]
    public void Links_are_those_of_the_index_that_an_earlier_release_would_make(long liveRecords, ulong mebibytes) =>
        Assert.Equal((mebibytes << 20) / 64, (RecordLinks.MaskFor(liveRecords) + 1) >> RevisionKey.TagBits);

    private CheckpointStore OpenCheckpoints() => new(_disk, _directory.Sub("checkpoint"), _directory.Sub("store"));

    private Revision[] MissingInFastersIndex(IEnumerable<RevisionKey> keys, long indexBytes)
    {
        Checkpoint last = OpenCheckpoints().Candidates[0];
        using var device = new StoreDevice(_disk, last.StoreDirectory, last.SegmentBits, reserveBytes: 0);
        new StoreVerifier(device, last.PageBits, last.BeginAddress).Extend(last.BeginAddress, last.TailAddress, learn: true);
        using var manager = new NoCheckpointManager();
        using var store = new FasterKV<RevisionKey, SpanByte>(
            indexBytes / 64,
            new LogSettings { LogDevice = device, PageSizeBits = last.PageBits, MemorySizeBits = s_options.MemoryBits, SegmentSizeBits = last.SegmentBits },
            new CheckpointSettings { CheckpointManager = manager },
            comparer: new EarlierComparer(),
            variableLengthStructSettings: new VariableLengthStructSettings<RevisionKey, SpanByte> { valueLength = new SpanByteVarLenStruct() });
        store.Recover(default, manager.Offer(last.BeginAddress, last.BeginAddress, last.TailAddress));
        using var session = store.For(new StoreFunctions()).NewSession<StoreFunctions>();
        return [.. keys.Where(key =>
        {
            Status status = session.Read(key).status;
            if (!status.IsPending)
                return !status.Found;
            session.CompletePendingWithOutputs(out var outputs, wait: true);
            using (outputs)
                return !outputs.Next() || !outputs.Current.Status.Found;
        }).Select(static key => key.Revision)];
    }

    /// <summary>Opens the store, runs an action on it and writes a checkpoint.</summary>
    private async Task LiveAsync(Action<FasterBackend> use)
    {
        CheckpointStore checkpoints = OpenCheckpoints();
        Checkpoint? last = checkpoints.Candidates is [var newest, ..] ? newest : null;
        (ulong generation, string directory) = last is null ? checkpoints.NewGeneration() : (last.Generation, last.StoreDirectory);
        using FasterBackend backend = last is null ? FasterBackend.Create(_disk, directory, s_options) : FasterBackend.Recover(_disk, last, s_options);
        if (last is not null)
            checkpoints.Accept(last);
        using var checkpointer = new Checkpointer(checkpoints, backend, generation) { IsUrgent = true };
        use(backend);
        await checkpointer.Begin(FasterBackendTests.Image((long)(last?.Image.AppliedIndex ?? 0) + 1, 0, 0));
    }

    private static void Write(FasterBackend backend, int from, int until)
    {
        for (int number = from; number < until; number++)
            backend.Put(RevisionOf(number), tombstone: false, BytesOf(number));
    }

    private static int[] Missing(FasterBackend backend, int count) => [.. Enumerable.Range(0, count).Where(number => !Has(backend, number))];

    private static bool Has(FasterBackend backend, int number)
    {
        var read = new ArrayBufferWriter<byte>();
        return backend.TryRead(RevisionOf(number), read, out _) && read.WrittenSpan.SequenceEqual(BytesOf(number));
    }

    private static Revision RevisionOf(int number) => new(2 + (number / 3), number % 3);

    /// <summary>Returns a record's value, which is large enough to push older records out of memory.</summary>
    private static byte[] BytesOf(int number) => [.. BitConverter.GetBytes(number), .. new byte[120]];

    private sealed class EarlierComparer : IFasterEqualityComparer<RevisionKey>
    {
        public long GetHashCode64(ref RevisionKey key) => (long)ulong.RotateRight(key.Hash, RevisionKey.TagBits);

        public bool Equals(ref RevisionKey left, ref RevisionKey right) => left.Is(right);
    }
}
