using EtcdNet.Core.Metrics;
using EtcdNet.Protocol;
using Prometheus;

namespace EtcdNet.Core.AutoRecovery;

/// <summary>Publishes the metrics of the recovery jobs that are enabled.</summary>
internal static class AutoRecoveryMetrics
{
    public static void Bind(
        CollectorRegistry registry, ConsensusMetrics consensus, AutoPromoter? promoter, AutoDisarmer? disarmer)
    {
        if (promoter is not null)
        {
            promoter.Attempted = code =>
            {
                if (code == GrpcStatus.OK)
                    consensus.LearnerPromotions.Inc();
                else
                    consensus.LearnerPromotionFailures.WithLabels(code.ToString()).Inc();
            };
            registry.GaugeFrom(
                "etcdnet_auto_promote_wait_seconds", "How long a learner must stay healthy before it is promoted.",
                () => promoter.Wait.TotalSeconds);
            registry.CounterFrom(
                "etcdnet_auto_promotions_total", "The number of learners that this member promoted automatically.",
                () => promoter.Completed);
            BindBlockers(
                registry, "etcdnet_auto_promote_blocked", "1 for each learner that the leader cannot promote.",
                promoter);
        }
        if (disarmer is not null)
        {
            registry.GaugeFrom(
                "etcdnet_auto_disarm_wait_seconds",
                "How long all members must have free space before NOSPACE is cleared, including the backoff.",
                () => disarmer.Wait.TotalSeconds);
            registry.CounterFrom(
                "etcdnet_auto_disarms_total", "The number of times that this member cleared NOSPACE automatically.",
                () => disarmer.Completed);
            BindBlockers(
                registry, "etcdnet_auto_disarm_blocked",
                "1 for each member that keeps the leader from clearing NOSPACE.", disarmer);
        }
    }

    private static void BindBlockers(CollectorRegistry registry, string name, string help, RecoveryJob job)
    {
        Gauge gauge = registry.Factory().CreateGauge(name, help, ["member", "reason"]);
        registry.AddBeforeCollectCallback(() =>
        {
            Blocker[] blockers = job.Blockers;
            foreach (string[] labels in gauge.GetAllLabelValues())
            {
                if (!Array.Exists(blockers, each => $"{each.Member:x}" == labels[0] && each.Reason == labels[1]))
                    gauge.RemoveLabelled(labels);
            }
            foreach (Blocker blocker in blockers)
                gauge.WithLabels($"{blocker.Member:x}", blocker.Reason).Set(1);
        });
    }
}
