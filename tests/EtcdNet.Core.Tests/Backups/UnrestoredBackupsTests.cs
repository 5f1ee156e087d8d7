using EtcdNet.Operations.Backups;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing.Processes;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>The member m of cluster 1 runs in history 9, which began empty at second 50 and has keys by now.</summary>
public sealed class UnrestoredBackupsTests
{
    // Each backup is MEMBER:CLUSTER:HISTORY:SEQUENCE:REVISION:SECOND.
    [Theory]
    [InlineData("", 0)]
    [InlineData("m:1:9:1:1:50 m:1:9:2:7:60", 0)]
    [InlineData("m:1:2:5:7:40", 2)]
    [InlineData("other:1:2:5:7:40", 2)]
    [InlineData("m:1:2:1:1:40", 0)] // It never had keys.
    [InlineData("m:1:2:1:1:50 m:1:2:2:7:60", 0)] // A forced recovery continued it, or it was abandoned.
    [InlineData("m:1:2:5:7:10 m:1:3:1:7:20", 3)] // History 3 is a restore of history 2.
    [InlineData("m:1:2:5:7:10 m:1:3:1:1:20 m:1:3:2:2:30", 2)] // History 3 was an empty start too.
    [InlineData("m:1:2:5:7:10 m:1:3:1:1:20 m:1:3:2:900:30", 3)] // History 3 began empty, but then was in use.
    [InlineData("m:1:2:5:200:10 m:1:3:1:40:20 m:1:4:1:1:30 m:1:4:2:100:40", 4)] // History 2 was rolled back.
    [InlineData("m:7:2:5:7:40", 2)] // A moved member has changed the cluster ID.
    [InlineData("m:7:2:5:7:40 m:7:2:6:7:60", 0)] // That cluster still runs.
    [InlineData("other:7:2:5:7:40", 0)]
    [InlineData("m:1:2:5:7:10 m:1:8:1:1:20 m:1:8:2:2:30", 0)] // History 8 was discarded, and with it the earlier ones.
    [InlineData("m:1:8:5:900:10 m:1:3:1:1:20 m:1:3:2:2:30", 3)]
    public async Task The_history_with_the_lost_keys_is_found_until_its_files_are_gone(string backups, ulong history)
    {
        using var directory = new TempDirectory();
        using var target = new DirectoryTarget(directory.Path, FileDisk.Create);
        string[] files = [.. backups.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(NameOf)];
        Array.ForEach(files, file => File.WriteAllText(directory.At(file), ""));
        List<ulong> found = [];
        var search = new UnrestoredBackups(new("m", 1) { History = 9 }, target, TimeProvider.System, Logger.None)
        {
            BeganEmptyAt = 50,
            Discarded = 8,
            Finished = backup => found.Add(backup?.History ?? 0),
        };

        await search.SearchAsync(files, BackupMemory.Unlimited, CancellationToken.None);
        await search.SearchAsync(files, BackupMemory.Unlimited, CancellationToken.None);
        Assert.Equal([history], found);
        Array.ForEach(files, file => File.Delete(directory.At(file)));
        await search.SearchAsync([], BackupMemory.Unlimited, CancellationToken.None);
        Assert.Equal((0UL, false), (found[^1], search.HasFound));
    }

    private static string NameOf(string backup)
    {
        string[] parts = backup.Split(':');
        long[] numbers = Array.ConvertAll(parts[1..], long.Parse);
        var time = DateTimeOffset.FromUnixTimeSeconds(numbers[4]);
        var name = new BackupName(parts[0], time, (ulong)numbers[0], numbers[2], numbers[3]);
        return $"{name with { History = (ulong)numbers[1] }}";
    }
}
