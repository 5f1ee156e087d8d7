using System.IO.Compression;
using EtcdNet.Operations.Backups;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Tests the schedule, verification and retention with compressed backups.</summary>
public sealed class CompressedBackupTests
{
    [Fact]
    public async Task A_compressed_backup_is_a_gzip_file_of_the_snapshot()
    {
        await using var world = new BackupWorld { Compress = true };
        world.Put(bytes: 500_000);
        await world.StartAsync();
        (string name, byte[] stored) = Assert.Single(world.Target.Files);
        Assert.EndsWith(".db.gz", name, StringComparison.Ordinal);
        using var content = new MemoryStream();
        await using (var gzip = new GZipStream(new MemoryStream(stored), CompressionMode.Decompress))
            await gzip.CopyToAsync(content);
        Assert.Equal(32, content.Length % 512);
        Assert.InRange(stored.Length, 1, content.Length / 10);
        Assert.Equal(stored.Length, Assert.Single(world.Results).Bytes);
    }

    [Theory]
    [InlineData(Fault.CommitTruncates)]
    [InlineData(Fault.CommitCorrupts)]
    [InlineData(Fault.CommitStoresNothing)]
    public async Task A_damaged_compressed_backup_does_not_count(Fault fault)
    {
        await using var world = new BackupWorld { Compress = true };
        world.Target.Always(fault);
        await world.StartAsync();
        Assert.NotNull(Assert.Single(world.Results).Error);
        Assert.Empty(world.Target.Backups);
    }

    [Fact]
    public async Task Retention_and_the_log_continue_when_compression_changes()
    {
        await using var world = new BackupWorld { WithLog = true, Retention = new BackupRetention(2, default) };
        foreach (bool compress in new[] { true, false, true })
        {
            world.Compress = compress;
            await world.StartAsync();
            await world.RunHoursAsync(1);
            await world.CopyAsync();
        }
        Assert.Equal([false, true], world.Target.Backups.Select(static backup => backup.IsCompressed));
        Assert.Equal((4, 0), (world.Successes, world.Gaps));
        world.AssertRestorableFrom(world.Target.Backups[0]);
    }

    [Fact]
    public async Task Retention_keeps_a_backup_that_an_operator_compressed()
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(1, default) };
        await world.StartAsync();
        string name = $"{world.Target.Backups[0]}";
        AddCompressedCopy(world, name);
        await world.RunHoursAsync(3);
        Assert.Equal([name + ".gz"], world.Target.Backups[..^1].Select(static backup => $"{backup}"));
    }

    [Fact]
    public async Task A_compressed_copy_of_a_backup_does_not_count_toward_the_retention()
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(3, default) };
        await world.StartAsync();
        await world.RunHoursAsync(1);
        string oldest = $"{world.Target.Backups[0]}";
        AddCompressedCopy(world, $"{world.Target.Backups[1]}");
        await world.RunHoursAsync(1);
        Assert.Equal((3, 4), (world.Successes, world.Target.Files.Count));
        Assert.Equal(oldest, $"{world.Target.Backups[0]}");
    }

    private static void AddCompressedCopy(BackupWorld world, string name)
    {
        using var packed = new MemoryStream();
        using (var gzip = new GZipStream(packed, CompressionLevel.Fastest, leaveOpen: true))
            gzip.Write(world.Target.Files[name]);
        world.Target.Files[name + ".gz"] = packed.ToArray();
    }
}
