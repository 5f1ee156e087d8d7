using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Observing;

/// <summary>
/// Checks that declared metrics are updated: every metric that changes on a real etcd must also change on EtcdNet.
/// </summary>
public sealed class MovedMetricsTests(ITestOutputHelper output)
{
    private const string Tree = "the store has no pages of a tree to rebalance and spill";
    private const string FirstStore = "the script sends no v2 requests, and only etcd counts its membership data";
    private const string Proxy = "there is no gRPC proxy";
    private const string Moment = "shows a moment, which is over at the end of the script";
    private const string Busy = "depends on how busy the machine is";

    private static readonly Dictionary<string, string> _still = new(StringComparer.Ordinal)
    {
        ["etcd_debugging_disk_backend_commit_rebalance_duration_seconds"] = Tree,
        ["etcd_debugging_disk_backend_commit_spill_duration_seconds"] = Tree,
        ["etcd_debugging_disk_backend_commit_write_duration_seconds"] = Tree,
        ["etcd_debugging_mvcc_range_total"] = "release 3.6 has no such metric",
        ["etcd_debugging_snap_save_marshalling_duration_seconds"] = "a checkpoint is written without a marshalled copy of the state",
        ["etcd_debugging_store_expires_total"] = FirstStore,
        ["etcd_debugging_store_reads_total"] = FirstStore,
        ["etcd_debugging_store_watch_requests_total"] = FirstStore,
        ["etcd_debugging_store_watchers"] = FirstStore,
        ["etcd_debugging_store_writes_total"] = FirstStore,
        ["etcd_debugging_server_watch_send_loop_progress_duration_seconds"] =
            "the script ends before the first periodic progress notification",
        ["etcd_grpc_proxy_cache_hits_total"] = Proxy,
        ["etcd_grpc_proxy_cache_keys_total"] = Proxy,
        ["etcd_grpc_proxy_cache_misses_total"] = Proxy,
        ["etcd_grpc_proxy_events_coalescing_total"] = Proxy,
        ["etcd_grpc_proxy_watchers_coalescing_total"] = Proxy,
        ["etcd_debugging_mvcc_pending_events_total"] = Moment,
        ["etcd_debugging_mvcc_slow_watcher_total"] = Moment,
        ["etcd_debugging_mvcc_watch_stream_total"] = Moment,
        ["etcd_debugging_mvcc_watcher_total"] = Moment,
        ["etcd_disk_defrag_inflight"] = Moment,
        ["etcd_mvcc_db_open_read_transactions"] = Moment,
        ["etcd_network_snapshot_receive_inflights_total"] = Moment,
        ["etcd_network_snapshot_send_inflights_total"] = Moment,
        ["etcd_server_is_leader"] = Moment,
        ["etcd_server_is_learner"] = Moment,
        ["etcd_server_proposals_pending"] = Moment,
        ["etcd_server_snapshot_apply_in_progress_total"] = Moment,
        ["promhttp_metric_handler_requests_in_flight"] = Moment,
        ["etcd_network_disconnected_peers_total"] = Busy,
        ["etcd_network_peer_received_failures_total"] = Busy,
        ["etcd_network_peer_sent_failures_total"] = Busy,
        ["etcd_network_snapshot_receive_failures"] = Busy,
        ["etcd_network_snapshot_send_failures"] = Busy,
        ["etcd_server_heartbeat_send_failures_total"] = Busy,
        ["etcd_server_learner_promote_failures"] = Busy,
        ["etcd_server_proposals_failed_total"] = Busy,
        ["etcd_server_slow_apply_total"] = Busy,
        ["etcd_server_slow_read_indexes_total"] = Busy,
    };

    [Fact]
    public async Task What_moves_on_a_real_etcd_moves_here()
    {
        var (_, original) = await BusyCluster.RunAsync(ServerTarget.Oracle);
        var (declared, moved) = await BusyCluster.RunAsync(ServerTarget.EtcdNet);
        output.WriteLine($"{original.Count} metrics moved on {ServerTarget.Oracle.Name}, {moved.Count} of {declared.Count} on EtcdNet");
        Assert.Empty(original.Where(static metric => !metric.StartsWith("go_", StringComparison.Ordinal)).Except(moved).Except(_still.Keys));
        Assert.Empty(declared.Where(static metric => metric.StartsWith("etcd_", StringComparison.Ordinal)).Except(moved).Except(_still.Keys));
    }
}
