using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Faults;

/// <summary>
/// Tests failures of the store's background write-out. The kernel reports an error to either the write-out or the sync,
/// but not both.
/// </summary>
public sealed class FailedWriteOutTests
{
    private const string Data = "/data";
    private const int BytesMax = 100_000;

    [Fact]
    public async Task No_checkpoint_counts_on_a_sync_whose_failure_somebody_else_was_told()
    {
        var disk = new SimDisk();
        var told = new TaskCompletionSource();
        var failed = new TaskCompletionSource();
        var counted = new TaskCompletionSource();
        var member = new ToyMember(disk, Data, ToyMember.SimOptions);
        member.Write(new Random(1), 5, BytesMax);
        await member.Checkpoint();
        // The error is reported only once, so the checkpoint's own write-out succeeds.
        disk.FailsWriteOut = _ => failed.TrySetResult() ? told.Task : null;
        disk.BeforeChange = (_, path) =>
        {
            if (Path.GetDirectoryName(path) == Data + "/member/checkpoint")
                counted.TrySetResult();
        };
        member.Write(new Random(1), 50, BytesMax);
        await failed.Task;
        Task<CheckpointResult> checkpoint = member.Checkpoint();
        await Assert.ThrowsAsync<TimeoutException>(() => counted.Task.WaitAsync(TimeSpan.FromMilliseconds(500)));
        told.SetResult();
        await Assert.ThrowsAsync<DiskFailedException>(() => checkpoint);
        disk.Crash(new Random(1), TornWrites.LoseAll);
        Assert.Throws<DiskFailedException>(member.Dispose);
        using var again = new ToyMember(disk, Data, ToyMember.SimOptions);
        Assert.Empty(again.Store.Problems);
        again.AssertComplete(55, BytesMax);
    }

    [Fact]
    public async Task A_page_that_was_changed_after_its_failed_write_out_is_durable_in_the_next_checkpoint()
    {
        var disk = new SimDisk();
        var told = new TaskCompletionSource();
        var failed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var member = new ToyMember(disk, Data, ToyMember.SimOptions);
        member.Write(new Random(1), 5, BytesMax);
        await member.Checkpoint();
        disk.FailsWriteOut = _ => failed.TrySetResult() ? told.Task : null;
        member.Write(new Random(1), 10, BytesMax);
        await failed.Task;
        // The next flush begins with the last sector of the previous one.
        member.Write(new Random(1), 10, BytesMax);
        disk.Kill();
        told.SetResult();
        Assert.Throws<DiskFailedException>(member.Dispose);
        disk.Kill(); // clears the failure that was reported late

        using (var restarted = new ToyMember(disk, Data, ToyMember.SimOptions))
            await restarted.Checkpoint();
        disk.Crash(new Random(1), TornWrites.LoseAll);
        using var again = new ToyMember(disk, Data, ToyMember.SimOptions);
        Assert.Empty(again.Store.Problems);
        again.AssertComplete(25, BytesMax);
    }

    [Fact]
    public void A_failure_beside_the_writer_is_told_and_ends_what_can_be_acknowledged()
    {
        var disk = new SimDisk();
        var member = new ToyMember(disk, Data, ToyMember.SimOptions);
        DiskFailedException? told = null;
        disk.OnFailure(failure => told = failure);
        disk.FailsWriteOut = static _ => Task.CompletedTask;
        ulong known = 0;
        var failure = Assert.Throws<DiskFailedException>(() =>
        {
            while (known < 10_000)
            {
                member.Write(new Random(1), 5, BytesMax);
                known = member.LastIndex;
            }
        });
        Assert.Equal("sync_file_range", failure.Operation);
        Assert.True(SpinWait.SpinUntil(() => Volatile.Read(ref told) is not null, TimeSpan.FromSeconds(30)));
        disk.Crash(new Random(1), TornWrites.LoseAll);
        _ = Record.Exception(member.Dispose); // the WAL may already know that the disk has failed
        using var again = new ToyMember(disk, Data, ToyMember.SimOptions);
        again.AssertComplete(known, BytesMax);
    }
}
