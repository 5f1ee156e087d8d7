using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Growth.Aging;

/// <summary>What a member uses at the end of a round, in bytes.</summary>
/// <param name="InUse">The size in use.</param>
/// <param name="Database">The database size, which includes dead records.</param>
/// <param name="Store">The disk space of everything but the WAL.</param>
/// <param name="Wal">The disk space of the WAL.</param>
/// <param name="Quota">The used part of the memory quota.</param>
/// <param name="Memory">The anonymous memory of the process.</param>
internal sealed record Footprint(long InUse, long Database, long Store, long Wal, long Quota, long Memory)
{
    private const string QuotaMetric = "etcdnet_memory_quota_used_bytes ";

    public static async Task<Footprint> MeasureAsync(
        ProcessCluster cluster, ClusterMember member, StatusResponse status, long memoryBytes)
    {
        string metrics = await member.Server.MetricsAsync(cluster.Security.Root);
        string quota = metrics.Split('\n').Single(static line => line.StartsWith(QuotaMetric))[QuotaMetric.Length..];
        (long store, long wal) = await DiskBytesAsync(member.DataDirectory);
        return new Footprint(status.DbSizeInUse, status.DbSize, store, wal, (long)double.Parse(quota), memoryBytes);
    }

    /// <summary>Counts blocks, because the store releases space by punching holes.</summary>
    private static async Task<(long Store, long Wal)> DiskBytesAsync(string directory)
    {
        // du omits from the second directory what it has counted for the first. It fails if a file vanishes.
        string[] arguments = ["--summarize", "--block-size=1", Path.Combine(directory, "member", "wal"), directory];
        var result = new CommandResult(-1, "", "");
        await Deadline.UntilAsync(
            async () => (result = await Command.RunAsync("du", arguments)).ExitCode == 0,
            ProcessCluster.Limit,
            () => $"du, which printed {result.Error}");
        long[] bytes = [.. result.Lines.Select(static line => long.Parse(line.Split('\t')[0]))];
        return (bytes[1], bytes[0]);
    }
}
