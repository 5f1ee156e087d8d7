using System.Buffers;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Faster;
using EtcdNet.Storage.Tests.Support;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>Tests reads, writes and collection of a bare store across restarts.</summary>
public sealed class ReopenedStoreTests : IDisposable
{
    private const int Records = 60_000;

    private static readonly FasterOptions s_options = new() { PageBits = 21, MemoryBits = 23, SegmentBits = 22 };
    private readonly TempDirectory _directory = new();
    private readonly FileDisk _disk = FileDisk.Create();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Every_record_is_found_after_restarts()
    {
        int written = 0;
        for (int life = 0; life < 3; life++)
        {
            await LiveAsync(backend =>
            {
                Assert.Empty(Missing(RecordMap.Of(backend), written));
                Write(backend, written, written += Records);
                Assert.Empty(Missing(RecordMap.Of(backend), written));
            });
        }
    }

    [Fact]
    public async Task Recovered_records_are_released_and_collected()
    {
        await LiveAsync(static backend => Write(backend, 0, Records));
        int[] dead = [.. Enumerable.Range(0, Records).Where(static number => number % 2 == 0)];
        await LiveAsync(backend =>
        {
            RecordMap records = RecordMap.Of(backend);
            foreach (int number in dead)
                records.Release(RevisionOf(number));
            long end = backend.TailAddress;
            backend.EndPage();
            backend.FlushUntil(backend.TailAddress);
            while (backend.BeginAddress < end)
                Assert.NotEqual(0, backend.CollectStep(records, 1 << 20).ScannedBytes);
            Assert.Equal(dead, Missing(records, Records));
            Assert.Equal(dead, Missing(RecordMap.Of(backend), Records));
        });
        await LiveAsync(backend => Assert.Equal(dead, Missing(RecordMap.Of(backend), Records)));
    }

    private CheckpointStore OpenCheckpoints() => new(_disk, _directory.Sub("checkpoint"), _directory.Sub("store"));

    /// <summary>Opens the store, runs an action on it and writes a checkpoint.</summary>
    private async Task LiveAsync(Action<FasterBackend> use)
    {
        CheckpointStore checkpoints = OpenCheckpoints();
        Checkpoint? last = checkpoints.Candidates is [var newest, ..] ? newest : null;
        (ulong generation, string directory) =
            last is null ? checkpoints.NewGeneration() : (last.Generation, last.StoreDirectory);
        using FasterBackend backend = last is null
            ? FasterBackend.Create(_disk, directory, s_options) : FasterBackend.Recover(_disk, last, s_options);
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

    private static int[] Missing(RecordMap records, int count) =>
        [.. Enumerable.Range(0, count).Where(number => !Has(records, number))];

    private static bool Has(RecordMap records, int number)
    {
        var read = new ArrayBufferWriter<byte>();
        return records.TryRead(RevisionOf(number), read, out _) && read.WrittenSpan.SequenceEqual(BytesOf(number));
    }

    private static Revision RevisionOf(int number) => new(2 + (number / 3), number % 3);

    /// <summary>Returns a record's value, which is large enough to push older records out of memory.</summary>
    private static byte[] BytesOf(int number) => [.. BitConverter.GetBytes(number), .. new byte[120]];
}
