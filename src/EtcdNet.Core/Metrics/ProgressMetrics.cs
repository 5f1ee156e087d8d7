using EtcdNet.Core.Consensus.Stalls;
using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>The metrics of stalls, redirected clients and leader handovers.</summary>
internal static class ProgressMetrics
{
    public static void Bind(CollectorRegistry registry, MemberProgress progress, LeaderHandover handover)
    {
        var factory = registry.Factory();
        Gauge stalled = factory.CreateGauge("etcdnet_server_stalled",
            "Whether this stage is the cause of a stall (1) or not (0).", ["stage"]);
        Gauge waits = factory.CreateGauge("etcdnet_server_stage_wait_seconds",
            "How long this stage has had work without advancing.", ["stage"]);
        Counter stalls = factory.CreateCounter("etcdnet_server_stalls_total",
            "The number of times that this stage has stalled.", ["stage"]);
        Gauge redirecting = factory.CreateGauge("etcdnet_server_redirecting_clients",
            "Whether this member rejects calls so that clients use other members (1) or not (0).");
        Counter redirected = factory.CreateCounter("etcdnet_server_redirected_calls_total",
            "The number of calls and streams that were rejected so that clients use other members.");
        Counter handovers = factory.CreateCounter("etcdnet_server_leader_handovers_total",
            "The number of times that this member handed over its leadership automatically.", ["reason"]);
        factory.CreateGauge("etcdnet_server_leader_priority",
            "The value of --etcdnet-leader-priority, or -128 on an arbiter.").Set(handover.Priority);
        (HandoverReason, string)[] reasons =
        [
            (HandoverReason.Wal, "wal"), (HandoverReason.Apply, "apply"), (HandoverReason.Network, "network"),
            (HandoverReason.Diverged, "diverged"), (HandoverReason.Priority, "priority"),
        ];
        registry.AddBeforeCollectCallback(() =>
        {
            Stall? stall = progress.Stall;
            foreach (Stage stage in Enum.GetValues<Stage>())
            {
                string name = Stall.NameOf(stage);
                stalled.WithLabels(name).Set(stall?.Stage == stage ? 1 : 0);
                waits.WithLabels(name).Set(progress.WaitOf(stage).TotalSeconds);
                stalls.WithLabels(name).IncTo(progress.StallsOf(stage));
            }
            redirecting.Set(progress.IsRedirecting ? 1 : 0);
            redirected.IncTo(progress.RedirectedCalls);
            foreach ((HandoverReason reason, string name) in reasons)
                handovers.WithLabels(name).IncTo(handover.CountOf(reason));
        });
    }
}
