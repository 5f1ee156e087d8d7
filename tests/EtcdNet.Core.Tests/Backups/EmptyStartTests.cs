using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Joining;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>The members m and n of cluster 1 have no data.</summary>
public sealed class EmptyStartTests
{
    // Each backup is MEMBER:CLUSTER:HISTORY:REVISION:SECOND.
    [Theory]
    [InlineData("", "", 0)]
    [InlineData("other:7:2:7:40", "", 0)]
    [InlineData("m:1:2:7:40", "", 2)]
    [InlineData("m:1:2:1:40", "", 2)] // It may have users, or may have received its keys later.
    [InlineData("other:1:2:7:40", "", 2)]
    [InlineData("n:7:2:7:40", "", 2)] // A moved member has changed the cluster ID.
    [InlineData("m:1:0:7:40", "", 1)] // The cluster ID stands for a history without one.
    [InlineData("m:1:2:7:10 m:1:3:7:20", "discard:3", 0)]
    [InlineData("m:1:2:7:10 m:1:3:7:20", "discard:2", 3)] // The choice is left over from an earlier loss.
    public async Task The_newest_history_of_the_cluster_must_be_discarded(string backups, string choice, ulong awaited)
    {
        using var directory = new TempDirectory();
        foreach (string backup in backups.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            string[] parts = backup.Split(':');
            long[] numbers = Array.ConvertAll(parts[1..], long.Parse);
            var time = DateTimeOffset.FromUnixTimeSeconds(numbers[3]);
            var name = new BackupName(parts[0], time, (ulong)numbers[0], 1, numbers[2]) { History = (ulong)numbers[1] };
            await File.WriteAllTextAsync(directory.At($"{name}"), "");
        }
        using var missing = new DirectoryTarget(directory.At("missing"), FileDisk.Create);
        using var target = new DirectoryTarget(directory.Path, FileDisk.Create);

        JoinStep.Wait? wait = await EmptyStart.CheckAsync(
            new(1, [new JoinCard { Name = "m" }, new JoinCard { Name = "n" }]),
            RecoveryChoice.Parse(choice.Split(',', StringSplitOptions.RemoveEmptyEntries))!,
            new BackupPlan("m", TimeSpan.FromHours(1), default, [missing, target]), CancellationToken.None);

        Assert.Equal(awaited == 0 ? null : "choice", wait?.Kind);
        Assert.Equal(awaited != 0, EmptyStart.IsReason(wait?.Text));
        Assert.Equal(awaited != 0, wait?.Text.Contains($"--etcdnet-join-recovery=discard:{awaited:x16}") == true);
    }
}
