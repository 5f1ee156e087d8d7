using EtcdNet.Configuration.Options;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Finds risky cluster sizes and timing settings.</summary>
internal static class ClusterRisks
{
    private const int RecommendedTicks = 10;

    public static IEnumerable<Finding> Find(EtcdOptions options)
    {
        if (options.Member.ForceNewCluster)
            yield return Finding.Warning("--force-new-cluster removes all other members at every start; use it once "
                + "to recover a cluster, then take it out of the configuration");
        if (options.ElectionTicks < RecommendedTicks)
            yield return Finding.Warning($"--election-timeout is only {options.ElectionTicks} times "
                + $"--heartbeat-interval; below {RecommendedTicks} times, short delays cause elections");
        int members = options.InitialCluster.Members.Count;
        if (members > 0 && members % 2 == 0 && options.IsNewCluster)
            yield return Finding.Warning($"--initial-cluster has {members} members, an even number; it tolerates "
                + $"no more failures than {members - 1}");
    }
}
