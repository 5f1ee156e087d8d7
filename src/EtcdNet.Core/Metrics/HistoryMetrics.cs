using EtcdNet.Core.History;
using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>The metrics of a member's history.</summary>
internal static class HistoryMetrics
{
    public static void Bind(CollectorRegistry registry, MemberHistory history)
    {
        Gauge identity = registry.Factory().CreateGauge(
            "etcdnet_server_history_info", "The ID of the history that the member belongs to.", ["id"]);
        registry.AddBeforeCollectCallback(() => identity.Tell(history.Identity.Id is > 0 and var id ? $"{id:x}" : ""));
        registry.GaugeFrom(
            "etcdnet_server_history_conflicts",
            "The number of peers that the member does not replicate with, because their data has another history.",
            () => history.Conflicts);
    }
}
