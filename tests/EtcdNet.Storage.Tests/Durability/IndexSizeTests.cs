using System.Buffers;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Faster;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>Each start sizes the hash index anew, by the live records and its release's default. No record may depend on the size that it was written with.</summary>
public sealed class IndexSizeTests : IDisposable
{
    // Some hundred of them collide in the smallest index.
    private const int Records = 60_000;
    private const long Small = 64 << 10;
    private const long Large = 4 << 20;

    private readonly TempDirectory _directory = new();
    private readonly Disk.FileDisk _disk = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(Large, Small, Large)]
    [InlineData(Small, Large, Small)]
    public async Task Every_record_is_found_whatever_index_it_was_written_with(long first, long second, long third)
    {
        int written = 0;
        foreach (long indexBytes in (long[])[first, second, third])
        {
            await LiveAsync(indexBytes, backend =>
            {
                Assert.Empty(Missing(backend, written));
                Write(backend, written, written += Records);
                Assert.Empty(Missing(backend, written));
            });
        }
    }

    [Fact]
    public async Task Hidden_records_are_released_and_collected_like_all_others()
    {
        await LiveAsync(Large, static backend => Write(backend, 0, Records));
        int[] dead = [.. Enumerable.Range(0, Records).Where(static number => number % 2 == 0)];
        await LiveAsync(Small, backend =>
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
        await LiveAsync(Small, backend => Assert.Equal(dead, Missing(backend, Records)));
    }

    /// <summary>Releases that know nothing of hidden records have to find what this one writes.</summary>
    [Theory]
    [InlineData(2, 0, 0, 0xC99D164ADDFF6DC2UL)]
    [InlineData(5_000_000_000, 127, 1, 0x468A607A00BF9B52UL)]
    public void The_hash_is_that_of_format_1(long main, int sub, int part, ulong hash)
    {
        var key = new RevisionKey(new Revision(main, sub), part);
        Assert.Equal(hash, (ulong)new RevisionKey.Comparer().GetHashCode64(ref key));
    }

    /// <summary>Opens the store, uses it, and leaves a checkpoint that counts no record as live, so that the next index is as small as it is asked to be.</summary>
    private async Task LiveAsync(long indexBytes, Action<FasterBackend> use)
    {
        var options = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 22, IndexBytes = indexBytes };
        var checkpoints = new CheckpointStore(_disk, _directory.Sub("checkpoint"), _directory.Sub("store"));
        Checkpoint? last = checkpoints.Candidates is [var newest, ..] ? newest : null;
        (ulong generation, string directory) = last is null ? checkpoints.NewGeneration() : (last.Generation, last.StoreDirectory);
        using FasterBackend backend = last is null ? FasterBackend.Create(_disk, directory, options) : FasterBackend.Recover(_disk, last, options);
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

    private static int[] Missing(FasterBackend backend, int count) => [.. Enumerable.Range(0, count).Where(number =>
    {
        var read = new ArrayBufferWriter<byte>();
        return !backend.TryRead(RevisionOf(number), read, out _) || !read.WrittenSpan.SequenceEqual(BytesOf(number));
    })];

    private static Revision RevisionOf(int number) => new(2 + (number / 3), number % 3);

    /// <summary>Large enough for the older records to be on the disk only.</summary>
    private static byte[] BytesOf(int number) => [.. BitConverter.GetBytes(number), .. new byte[120]];
}
