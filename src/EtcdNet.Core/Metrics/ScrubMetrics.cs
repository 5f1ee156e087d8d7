using EtcdNet.Storage.Faster;
using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>
/// The metrics of store verification. They are created once startup has skipped pages or corruption has been found.
/// </summary>
internal sealed class ScrubMetrics(CollectorRegistry registry)
{
    private Gauge? _unverified;
    private Gauge? _corrupted;

    /// <summary>Updates the metrics from the member's current store. Call it before each scrape.</summary>
    public void Read(FasterBackend store)
    {
        if (store.SkippedBytes > 0 || store.Corruption is not null)
        {
            _unverified ??= registry.Factory().CreateGauge("etcdnet_store_unverified_bytes",
                "Size of the store's pages that startup skipped and that are not verified yet.");
            _corrupted ??= registry.Factory().CreateGauge("etcdnet_store_corrupted",
                "Whether corruption was found in the store. 1 means that it was, 0 means not.");
        }
        _unverified?.Set(store.UnverifiedBytes);
        _corrupted?.Set(store.Corruption is null ? 0 : 1);
    }
}
