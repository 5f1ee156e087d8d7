using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Durability;

/// <summary>Tests a start with fsync after a run with <c>--unsafe-no-fsync</c>.</summary>
public sealed class NoSyncRestartTests
{
    [Fact]
    public void A_log_that_was_closed_is_read_without_a_copy_of_its_segment()
    {
        const int Entries = 120, SegmentBytes = 16 << 20;
        var disk = new SimDisk();
        disk.CreateDirectory("/wal");
        var options = new WalOptions { SegmentBytes = SegmentBytes, PrepareAhead = false, UnsafeNoSync = true };
        using (Wal wal = Wal.Create(disk, "/wal", new WalMetadata(1, 2), options))
        {
            for (ulong index = 1; index <= Entries; index++)
                wal.Save(new HardState(1, 0, index), [new Entry(EntryType.Normal, 1, index, new byte[100_000])]);
        }

        long before = GC.GetAllocatedBytesForCurrentThread();
        WalContents contents = Wal.Read(disk, "/wal", fromIndex: Entries);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, SegmentBytes / 2);
        Assert.Equal((ulong)Entries, contents.LastIndex);
    }
}
