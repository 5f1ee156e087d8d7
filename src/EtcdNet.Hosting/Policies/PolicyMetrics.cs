using EtcdNet.Core.Metrics;
using EtcdNet.Core.Policies;
using EtcdNet.Runtime;
using Prometheus;

namespace EtcdNet.Hosting.Policies;

/// <summary>The metrics of the policy file. Label values come only from the file, so their number is bounded.</summary>
internal sealed class PolicyMetrics
{
    private readonly Lock _gate = new();
    private readonly TimeProvider _time;
    private readonly Counter _rejections;
    private readonly Gauge _lastRejection;
    private readonly Counter _reloadFailures;
    private readonly Gauge _reloadSuccessful;
    private readonly Gauge _quotaLimit;
    private readonly Gauge _quotaUsed;

    public PolicyMetrics(CollectorRegistry registry, TimeProvider time)
    {
        _time = time;
        IMetricFactory factory = registry.Factory();
        _rejections = factory.CreateCounter(
            "etcdnet_policy_rejections_total", "Requests and watches that a limit rejected.", ["limit", "entry"]);
        _lastRejection = factory.CreateGauge(
            "etcdnet_policy_last_rejection_timestamp_seconds", "When a limit last rejected a request, in Unix seconds.",
            ["limit", "entry"]);
        _reloadFailures = factory.CreateCounter(
            "etcdnet_policy_reload_failures_total", "Changes to the policy file that could not be loaded.");
        _reloadSuccessful = factory.CreateGauge(
            "etcdnet_policy_last_reload_successful", "Whether the policy in force is the one in the file.");
        _quotaLimit = factory.CreateGauge(
            "etcdnet_policy_quota_limit", "The quota of a prefix.", ["prefix", "resource"]);
        _quotaUsed = factory.CreateGauge(
            "etcdnet_policy_quota_used", "The live bytes or keys of a prefix with a quota.", ["prefix", "resource"]);
    }

    public void Rejected(string limit, string entry)
    {
        _rejections.WithLabels(limit, entry).Inc();
        _lastRejection.WithLabels(limit, entry).Set(WallClock.Now(_time).ToUnixTimeSeconds());
    }

    public void ReloadFailed()
    {
        _reloadFailures.Inc();
        _reloadSuccessful.Set(0);
    }

    /// <summary>Records a successful load, and removes the series of entries that no longer exist.</summary>
    public void Loaded(Policy policy)
    {
        _reloadSuccessful.Set(1);
        foreach (string[] labels in _rejections.GetAllLabelValues())
        {
            string entry = labels[1];
            bool exists = labels[0] is LimitErrors.QuotaBytes or LimitErrors.QuotaKeys
                ? policy.Quotas.Any(quota => quota.Prefix == entry)
                : entry is Policy.DefaultEntry or Policy.AnonymousEntry || policy.Clients.ContainsKey(entry);
            if (exists)
                continue;
            _rejections.RemoveLabelled(labels);
            _lastRejection.RemoveLabelled(labels);
        }
    }

    /// <summary>Updates the quota series. A quota has no usage series while it is being counted.</summary>
    public void CollectQuotas(PolicyEnforcer enforcer)
    {
        lock (_gate)
        {
            HashSet<Gauge.Child> current = [];
            enforcer.VisitQuotas((quota, used) =>
            {
                Export(quota.Prefix, "bytes", quota.Bytes, used?.Bytes, current);
                Export(quota.Prefix, "keys", quota.Keys, used?.Keys, current);
            });
            RemoveOthers(_quotaLimit, current);
            RemoveOthers(_quotaUsed, current);
        }
    }

    private static void RemoveOthers(Gauge gauge, HashSet<Gauge.Child> current)
    {
        foreach (string[] labels in gauge.GetAllLabelValues())
        {
            if (!current.Contains(gauge.WithLabels(labels)))
                gauge.RemoveLabelled(labels);
        }
    }

    private void Export(string prefix, string resource, long limit, long? used, HashSet<Gauge.Child> current)
    {
        if (limit != Policy.Unlimited)
            Set(_quotaLimit.WithLabels(prefix, resource), limit);
        if (used is { } amount)
            Set(_quotaUsed.WithLabels(prefix, resource), amount);

        void Set(Gauge.Child series, long value)
        {
            series.Set(value);
            current.Add(series);
        }
    }
}
