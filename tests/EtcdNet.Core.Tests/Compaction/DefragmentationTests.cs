using EtcdNet.Core.Calls;
using EtcdNet.Core.Compaction;
using EtcdNet.Core.Options;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Compaction;

/// <summary>Tests defragmentation of a complete member on a simulated disk.</summary>
public sealed class DefragmentationTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    // Periodic housekeeping is disabled, so any code that depends on it hangs.
    private static readonly MemberOptions s_options = MemberYard.Options with
    {
        HousekeepingInterval = Timeout.InfiniteTimeSpan,
        CheckpointAfterBytes = 1L << 40,
        CollectDeadBytesMin = 1L << 40,
    };

    [Fact]
    public async Task It_waits_for_nothing_but_its_own_work_and_gives_back_all_that_is_dead()
    {
        var disk = new SimDisk();
        await using (RunningMember member = await StartAsync(disk))
        {
            await DefragmentAsync(member);
            for (int round = 1; round <= 3; round++)
            {
                for (int i = 0; i < 10; i++)
                    await PutAsync(member, $"{i % 2}", 300_000);
                // The compaction is not physical. Defragmentation must wait for it because it was requested earlier.
                await member.Services.Kv.CompactAsync(new CompactionRequest { Revision = member.Machine.Store.CurrentRevision }, new CallContext());
                await DefragmentAsync(member);
                StatusResponse status = await member.Services.Maintenance.StatusAsync(new StatusRequest(), new CallContext());
                Assert.InRange(status.DbSizeInUse, 600_000, 601_000);
                Assert.InRange(status.DbSize, status.DbSizeInUse, status.DbSizeInUse + 100);
            }
        }

        await using RunningMember again = await StartAsync(disk);
        Assert.InRange(again.Backend.SizeInBytes, 600_000, 602_000);
    }

    [Fact]
    public async Task With_nothing_to_gain_nothing_is_written()
    {
        var disk = new SimDisk();
        await using RunningMember member = await StartAsync(disk);
        await PutAsync(member, "a", 100_000);
        long before = disk.Changes;
        for (int i = 0; i < 10; i++)
            await DefragmentAsync(member);
        Assert.InRange(disk.Changes, before, before + 5); // the WAL may still record its synced position
    }

    [Theory]
    [InlineData(0, long.MaxValue)]
    [InlineData(3_000_000, long.MaxValue)]
    [InlineData(long.MaxValue, 1)]
    public async Task On_a_full_disk_it_moves_nothing_and_says_so(long freeBytes, long freeFiles)
    {
        var disk = new SimDisk();
        await using RunningMember member = await StartAsync(disk);
        for (int i = 0; i < 10; i++)
            await PutAsync(member, "a", 300_000);
        await member.Services.Kv.CompactAsync(new CompactionRequest { Revision = member.Machine.Store.CurrentRevision, Physical = true }, new CallContext());
        long appended = member.RecordStore.AppendedBytes;
        (disk.Free, disk.FilesLeft) = (freeBytes, freeFiles);
        var refused = await Assert.ThrowsAsync<EtcdException>(() => DefragmentAsync(member));
        Assert.Contains("no space left on device", refused.Message, StringComparison.Ordinal);
        Assert.Null(disk.StoppedBy);
        Assert.Equal(appended, member.RecordStore.AppendedBytes);
        (disk.Free, disk.FilesLeft) = (long.MaxValue, long.MaxValue);
        await DefragmentAsync(member);
        Assert.InRange(member.Backend.SizeInBytes, 300_000, 301_000);
    }

    [Fact]
    public async Task A_failure_at_startup_does_not_stop_the_member()
    {
        var disk = new SimDisk();
        await using RunningMember member = await StartAsync(disk);
        for (int i = 0; i < 10; i++)
            await PutAsync(member, "a", 300_000);
        var compaction = new CompactionRequest { Revision = member.Machine.Store.CurrentRevision, Physical = true };
        await member.Services.Kv.CompactAsync(compaction, new CallContext());
        disk.Free = 0;
        await new DefragmentationAtStart(
                1, member.Backend, member.RunOnApplier, member.Housekeeping.DefragmentAsync, Logger.None)
            .RunAsync(CancellationToken.None).WaitAsync(s_limit);
        Assert.InRange(member.Backend.SizeInBytes, 3_000_000, long.MaxValue);
    }

    [Theory]
    [InlineData(0, long.MaxValue)]
    [InlineData(long.MaxValue, 0)]
    public async Task On_a_full_disk_a_shutdown_writes_no_checkpoint_and_loses_nothing(long freeBytes, long freeFiles)
    {
        var disk = new SimDisk();
        int checkpoints = 0;
        await using (RunningMember member = await StartAsync(disk))
        {
            await PutAsync(member, "a", 1000);
            member.Housekeeping.Checkpointed = _ => checkpoints++;
            (disk.Free, disk.FilesLeft) = (freeBytes, freeFiles);
        }
        Assert.Equal(0, checkpoints);

        (disk.Free, disk.FilesLeft) = (long.MaxValue, long.MaxValue);
        await using RunningMember again = await StartAsync(disk);
        Assert.Equal(1, again.Machine.Store.LiveKeys);
    }

    [Fact]
    public async Task On_a_nearly_full_disk_it_waits_for_the_log_files_that_are_being_removed()
    {
        var disk = new SimDisk();
        await using RunningMember member = await StartAsync(disk);
        for (int i = 0; i < 10; i++)
            await PutAsync(member, "a", 300_000);
        await member.Services.Kv.CompactAsync(new CompactionRequest { Revision = member.Machine.Store.CurrentRevision, Physical = true }, new CallContext());
        long free = 6 << 20; // enough for checkpoints, but too little to move records
        int questions = 0;
        disk.FreeIn = _ =>
        {
            Interlocked.Increment(ref questions);
            return Volatile.Read(ref free);
        };
        disk.BeforeChange = (operation, path) =>
        {
            if (operation != "unlink" || !path.Contains("/wal/", StringComparison.Ordinal) || Volatile.Read(ref free) == long.MaxValue)
                return;
            // Free the space only after the member has checked and found too little.
            int asked = Volatile.Read(ref questions);
            SpinWait.SpinUntil(() => Volatile.Read(ref questions) > asked + 1, TimeSpan.FromSeconds(5));
            Volatile.Write(ref free, long.MaxValue);
        };
        await DefragmentAsync(member);
        Assert.InRange(member.Backend.SizeInBytes, 300_000, 301_000);
    }

    private static async Task<RunningMember> StartAsync(SimDisk disk)
    {
        RunningMember member = RunningMember.Open(s_options, disk, static error => Assert.Fail(error.ToString()), TimeProvider.System, Logger.None);
        await member.StartAsync(CancellationToken.None).WaitAsync(s_limit);
        return member;
    }

    private static async Task DefragmentAsync(RunningMember member) =>
        await member.Services.Maintenance.DefragmentAsync(new DefragmentRequest(), new CallContext()).AsTask().WaitAsync(s_limit);

    private static async Task PutAsync(RunningMember member, string key, int bytes) =>
        await member.Services.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[bytes]) }, new CallContext());
}
