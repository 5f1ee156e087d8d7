using EtcdNet.Core.Consensus;
using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>The metrics of this member's role, and of the replicas that it feeds.</summary>
internal static class RoleMetrics
{
    public static void Bind(CollectorRegistry registry, ConsensusState state)
    {
        var factory = registry.Factory();
        factory.CreateGauge("etcdnet_server_role", "1 for the value of --etcdnet-role.", ["role"])
            .WithLabels(state.Role.ToString().ToLowerInvariant()).Set(1);
        Gauge replicas = factory.CreateGauge(
            "etcdnet_server_replica", "On the leader, 1 for each learner that was last seen as a replica.", ["member"]);
        registry.AddBeforeCollectCallback(() =>
        {
            string[] current = state.IsLeader ? [.. state.Replicas.Select(static id => $"{id:x}")] : [];
            foreach (string[] labels in replicas.GetAllLabelValues().Where(labels => !current.Contains(labels[0])))
                replicas.RemoveLabelled(labels);
            foreach (string member in current)
                replicas.WithLabels(member).Set(1);
        });
    }
}
