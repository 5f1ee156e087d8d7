using EtcdNet.StateMachine.V2;
using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>etcd's metrics of the v2 store. Their values are copied from the store at scrape time.</summary>
internal sealed class V2StoreMetrics
{
    private readonly Counter _expires;
    private readonly Counter.Child _reads;
    private readonly Counter.Child _recursiveReads;
    private readonly Counter _watchRequests;
    private readonly Gauge _watchers;
    private readonly Counter _writes;

    public V2StoreMetrics(IMetricFactory factory)
    {
        _expires = factory.CreateCounter("etcd_debugging_store_expires_total", "Total number of expired keys.");
        Counter reads = factory.CreateCounter("etcd_debugging_store_reads_total",
            "Total number of reads action by (get/getRecursive), local to this member.", ["action"]);
        _reads = reads.WithLabels("get");
        _recursiveReads = reads.WithLabels("getRecursive");
        _watchRequests = factory.CreateCounter("etcd_debugging_store_watch_requests_total",
            "Total number of incoming watch requests (new or reestablished).");
        _watchers = factory.CreateGauge("etcd_debugging_store_watchers", "Count of currently active watchers.");
        _writes = factory.CreateCounter("etcd_debugging_store_writes_total",
            "Total number of writes (e.g. set/compareAndDelete) seen by this member.", ["action"]);
        // etcd always has these two series. The other actions appear on first use.
        _writes.WithLabels("create");
        _writes.WithLabels("set");
    }

    /// <summary>Updates the metrics. As in etcd, reads and writes include the requests that failed.</summary>
    public void Read(V2State state)
    {
        V2Store store = state.Store;
        _reads.IncTo(store.NonRecursiveReadTotal);
        _recursiveReads.IncTo(store.RecursiveReadTotal);
        _watchRequests.IncTo(store.WatchRequestTotal);
        _watchers.Set(store.WatcherCount);
        if (!state.IsUsed)
            return;
        IReadOnlyList<KeyValuePair<string, ulong>> statistics = store.Statistics();
        _expires.IncTo(Sum(statistics, "expireCount"));
        foreach (string action in (string[])["create", "set", "update", "delete", "compareAndSwap", "compareAndDelete"])
        {
            if (Sum(statistics, action) is > 0 and var total)
                _writes.WithLabels(action).IncTo(total);
        }
    }

    // Adds up the counters whose names have a prefix, such as "setsSuccess" and "setsFail" for "set".
    private static double Sum(IReadOnlyList<KeyValuePair<string, ulong>> statistics, string prefix)
    {
        double total = 0;
        for (int i = 0; i < statistics.Count; i++)
        {
            if (statistics[i].Key.StartsWith(prefix, StringComparison.Ordinal))
                total += statistics[i].Value;
        }
        return total;
    }
}
