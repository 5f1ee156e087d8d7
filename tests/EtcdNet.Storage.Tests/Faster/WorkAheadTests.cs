using System.Buffers;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Support;

namespace EtcdNet.Storage.Tests.Faster;

/// <summary>Tests that a store is verified and synced while it is filled from a snapshot.</summary>
public sealed class WorkAheadTests : IDisposable
{
    private const int ValueBytes = 100_000;

    private readonly TempDirectory _temp = new();
    private readonly FileDisk _disk = FileDisk.Create();
    private readonly FasterBackend _backend;
    private readonly Checkpointer _checkpointer;
    private int _records;
    private ulong _crcSum;

    public WorkAheadTests()
    {
        var checkpoints = new CheckpointStore(_disk, _temp.Sub("checkpoint"), _temp.Sub("store"));
        (ulong generation, string directory) = checkpoints.NewGeneration();
        _backend = FasterBackend.Create(_disk, directory, new FasterOptions { SummarizedBytesMin = 0 });
        _checkpointer = new Checkpointer(checkpoints, _backend, generation, isInstall: true) { IsUrgent = true };
    }

    public void Dispose()
    {
        _checkpointer.Dispose();
        _backend.Dispose();
        _temp.Dispose();
    }

    [Fact]
    public async Task The_checkpoint_recovers_with_and_without_full_verification()
    {
        while (_records < 400)
        {
            Put();
            _checkpointer.WorkAhead();
        }
        _checkpointer.WaitForWorkAhead();
        CheckpointResult result = await _checkpointer.Begin(FasterBackendTests.Image(_records + 1, _records, _crcSum));

        StateMachine.RecordLocation first = RecordMap.Of(_backend)[new Revision(2, 0)];
        foreach (FasterOptions options in new[] { _backend.Options, _backend.Options.WithFullVerification() })
        {
            using FasterBackend recovered = FasterBackend.Recover(_disk, result.Checkpoint, options);
            ulong sum = 0;
            recovered.RecoveredRecords.Scan((_, info, _) => sum += info.Crc);
            Assert.Equal(_crcSum, sum);
            Assert.True(recovered.TryRead(first, new ArrayBufferWriter<byte>(), out _));
        }
    }

    [Fact]
    public void A_corrupted_page_is_reported_before_the_checkpoint_begins()
    {
        while (_records < 200)
            Put();
        string path = Path.Combine(_backend.Directory, StoreDevice.SegmentName(0));
        using (IDiskFile file = _disk.Open(path, DiskOpenMode.ReadWrite))
            file.Write(5000, [1]);

        _checkpointer.WorkAhead();

        Assert.Throws<StoreCorruptedException>(_checkpointer.WaitForWorkAhead);
    }

    [Fact]
    public void Writeback_covers_every_file_in_steps_and_reports_a_failure()
    {
        var disk = new Testing.SimDisk();
        var options = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 21 };
        (_, string directory) = new CheckpointStore(disk, "/checkpoint", "/store").NewGeneration();
        using FasterBackend backend = FasterBackend.Create(disk, directory, options);
        for (int i = 0; i < 45; i++)
            backend.Put(new Revision(2 + i, 0), false, new byte[ValueBytes]);
        backend.FlushUntil(backend.TailAddress);
        int caller = Environment.CurrentManagedThreadId;
        List<string> steps = [];
        Task? failure = null;
        disk.FailsWriteOut = path =>
        {
            // The store also writes back in the background.
            if (Environment.CurrentManagedThreadId != caller)
                return null;
            steps.Add(Path.GetFileName(path));
            return failure;
        };

        backend.Device.WriteOutFrom(3 << 19);
        Assert.Equal(((int[])[0, 1, 1, 2]).Select(StoreDevice.SegmentName), steps);
        failure = Task.CompletedTask;
        Assert.Throws<DiskFailedException>(() => backend.Device.WriteOutFrom(0));
    }

    private void Put() => _crcSum += _backend.Put(new Revision(2 + _records++, 0), false, new byte[ValueBytes]).Crc;
}
