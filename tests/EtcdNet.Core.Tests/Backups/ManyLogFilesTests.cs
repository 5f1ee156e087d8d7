using EtcdNet.Memory;
using EtcdNet.Operations.Backups;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Tests that a member manages its log files without remembering each of them.</summary>
public sealed class ManyLogFilesTests
{
    private static readonly DateTimeOffset s_start = DateTimeOffset.UnixEpoch;

    [Fact]
    public async Task The_catalog_does_not_grow_with_the_log_files()
    {
        Assert.Equal(await CountAsync(20), await CountAsync(200));

        static async Task<int> CountAsync(int filesPerBackup)
        {
            using var target = new FaultyTarget();
            foreach (BackupOwner writer in new[] { BackupWorld.Owner, new("peer", 0xc7), new("m", 0xd8) })
                Fill(target, writer, filesPerBackup);
            var plan = new BackupPlan("m", BackupWorld.Hour, default, []) { ClusterMembers = () => ["m", "peer"] };
            var catalog = new BackupCatalog(plan, BackupWorld.Owner, target, TimeProvider.System, Logger.None);
            await catalog.RefreshAsync(default);
            Assert.Equal(3, catalog.Kept.Count);
            Assert.DoesNotContain(catalog.Files, static name => name.StartsWith("peer", StringComparison.Ordinal));
            return catalog.Files.Count;
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Pruning_spans_several_batches_and_keeps_what_a_restore_needs(bool canDelete)
    {
        await using var world = new BackupWorld { WithLog = true, Retention = new(2, default) };
        await world.StartAsync();
        ArchiveFileName first = Assert.Single(world.Target.ArchiveFiles);
        for (int i = 1; i < TargetListing.BatchNames + 100; i++)
            world.Target.Files[$"{first with { Time = s_start.AddSeconds(-i) }}"] = world.Target.Files[$"{first}"];
        await world.RunHoursAsync(1);
        for (int i = 0; i < 20; i++)
        {
            world.Put();
            await world.CopyAsync();
        }
        world.Target.Has = fault => !canDelete && fault == Fault.DeleteDoesNothing;
        await world.PassAsync(BackupWorld.Hour);
        Assert.Equal(canDelete ? 20 : TargetListing.BatchNames + 120, world.Target.ArchiveFiles.Length);
        if (canDelete)
            world.AssertRestorableFrom(world.Target.Backups[0]);
    }

    [Fact]
    public async Task A_summary_has_the_ranges_of_the_complete_listing()
    {
        for (int seed = 0; seed < 40; seed++)
        {
            var random = new Random(seed);
            using var target = new FaultyTarget();
            Fill(target, BackupWorld.Owner, filesPerBackup: 25);
            foreach (ArchiveFileName file in random.GetItems(target.ArchiveFiles, seed % 5))
            {
                if (random.Next(2) == 0)
                    target.Files.TryRemove($"{file}", out _);
                else
                    target.Files[$"{file with { Time = file.WrittenBy }}"] = [];
            }
            ListingSummary summary = await ListingSummary.ReadAsync(target, _ => true, TimeProvider.System, default);
            Assert.Equal(
                BackupRanges.In(await target.ListAsync(default)), await BackupRanges.OfAsync(summary, target, default));
        }
    }

    [Fact]
    public async Task Jobs_wait_for_a_small_budget_but_not_for_each_other()
    {
        var budget = new MemoryBudget(2 << 20, () => false, new ManualTimeProvider());
        using var reservation = new MemoryReservation(budget.Internal);
        await using var world = new BackupWorld { WithLog = true, Memory = new BackupMemory(reservation) };
        await world.StartAsync();
        for (int i = 0; i < 4; i++)
            world.Put(bytes: 100_000);
        using var client = new MemoryReservation(budget.Internal);
        client.Charge(budget.DataBytes);
        Task copy = world.CopyAsync();
        Assert.False(copy.IsCompleted);
        client.Release(client.Bytes);
        await copy.WaitAsync(Deadline.Limit);
        Assert.Equal([1ul, 3, 5], world.Target.ArchiveFiles.Select(static file => file.Last));
        Assert.Equal(0, budget.Reserved);
    }

    private static void Fill(FaultyTarget target, BackupOwner writer, int filesPerBackup)
    {
        BackupName chain = writer.NewName(s_start, revision: 0, sequence: 1);
        for (uint i = 0; i < 3 * filesPerBackup; i++)
        {
            (DateTimeOffset time, long sequence) = (s_start.AddSeconds(10 * i), 1 + (i / filesPerBackup));
            if (i % filesPerBackup == 0)
                target.Files[$"{writer.NewName(time, i, sequence)}"] = [];
            target.Files[$"{new ArchiveFileName(chain, (2 * i) + 1, (2 * i) + 2, time, sequence)}"] = [];
        }
    }
}
