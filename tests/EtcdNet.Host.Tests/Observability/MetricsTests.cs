using EtcdNet.Configuration.Options;
using EtcdNet.Core.Metrics;
using EtcdNet.Observability;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol;
using Prometheus;

namespace EtcdNet.Host.Tests.Observability;

public sealed class MetricsTests
{
    private static readonly GrpcMethodLabels Put = new("etcdserverpb.KV", "Put", "unary");
    private static readonly GrpcMethodLabels Watch = new("etcdserverpb.Watch", "Watch", "bidi_stream");

    [Fact]
    public void Everything_is_there_with_zeros_and_is_valid()
    {
        var text = Exposition.Of(Whole(out _, extensive: true));
        Assert.Equal(0, text.Samples["etcd_server_has_leader"]);
        Assert.Equal(0, text.Samples["etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"}"]);
        Assert.Equal(0, text.Samples["etcd_disk_wal_fsync_duration_seconds_bucket{le=\"8.192\"}"]);
        Assert.Equal(0, text.Samples["etcd_disk_wal_fsync_duration_seconds_count"]);
        Assert.Equal(0, text.Samples["grpc_server_handled_total{grpc_code=\"Unavailable\",grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"}"]);
        Assert.Equal(17, text.Samples.Keys.Count(key => key.StartsWith("grpc_server_handled_total", StringComparison.Ordinal) && key.Contains("\"Put\"", StringComparison.Ordinal)));
        Assert.Equal(0, text.Samples["grpc_server_handling_seconds_count{grpc_method=\"Watch\",grpc_service=\"etcdserverpb.Watch\",grpc_type=\"bidi_stream\"}"]);
        Assert.True(text.Samples["process_resident_memory_bytes"] > 1_000_000);
        Assert.True(text.Samples["process_open_fds"] > 3);
        Assert.True(text.Samples["process_start_time_seconds"] > 1_600_000_000);
        Assert.DoesNotContain("grpc_server_handling_seconds", Exposition.Of(Whole(out _, extensive: false)).Types.Keys);
    }

    [Fact]
    public void Counts_show_up_where_they_belong()
    {
        var registry = Whole(out var grpc, extensive: true, out var metrics);
        metrics.Consensus.HasLeader.Set(1);
        metrics.Consensus.ServerId.Tell("8e9e05c52164694d");
        metrics.Consensus.ClusterVersion.Tell("3.5");
        metrics.Consensus.ClusterVersion.Tell("3.6");
        metrics.Mvcc.Puts.Inc(3);
        metrics.Disk.WalFsync.Observe(0.001);
        metrics.Disk.WalFsync.Observe(TimeSpan.FromSeconds(100));
        metrics.Consensus.ApplyDuration.WithLabels("Put", "true", "v3").Observe(TimeSpan.FromMilliseconds(1));
        metrics.CountClientRequest("3.6", stream: false);
        grpc[Put].Started.Inc();
        grpc[Put].Handled(GrpcStatus.OK, TimeSpan.FromMilliseconds(7));

        var samples = Exposition.Of(registry).Samples;
        Assert.Equal(1, samples["etcd_server_has_leader"]);
        Assert.Equal(1, samples["etcd_server_id{server_id=\"8e9e05c52164694d\"}"]);
        Assert.Equal(1, samples["etcd_cluster_version{cluster_version=\"3.6\"}"]);
        Assert.DoesNotContain("etcd_cluster_version{cluster_version=\"3.5\"}", samples.Keys);
        Assert.Equal(3, samples["etcd_mvcc_put_total"]);
        Assert.Equal(1, samples["etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"}"]);
        Assert.Equal(1, samples["etcd_disk_wal_fsync_duration_seconds_bucket{le=\"8.192\"}"]);
        Assert.Equal(2, samples["etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"}"]);
        Assert.Equal(2, samples["etcd_disk_wal_fsync_duration_seconds_count"]);
        Assert.Equal(100.001, samples["etcd_disk_wal_fsync_duration_seconds_sum"]);
        Assert.Equal(1, samples["etcd_server_apply_duration_seconds_bucket{op=\"Put\",success=\"true\",version=\"v3\",le=\"0.0016\"}"]);
        Assert.Equal(1, samples["etcd_server_client_requests_total{client_api_version=\"3.6\",type=\"unary\"}"]);
        Assert.Equal(1, samples["grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"}"]);
        Assert.Equal(1, samples["grpc_server_handling_seconds_bucket{grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\",le=\"0.01\"}"]);
    }

    [Fact]
    public void Clients_cannot_fill_the_memory_with_version_texts()
    {
        var metrics = new ServerMetrics(new CollectorRegistry().Factory());
        for (var i = 0; i < 5_000; i++) metrics.CountClientRequest($"v{i}", stream: true);
        metrics.CountClientRequest(new string('x', 500), stream: true);
        Assert.InRange(metrics.Consensus.ClientRequests.GetAllLabelValues().Count(), 120, 132);
        Assert.True(metrics.Consensus.ClientRequests.WithLabels("unknown", "stream").Value > 4_900);
    }

    [Fact]
    public void Feature_gates_are_told()
    {
        var registry = new CollectorRegistry();
        FeatureGates.Parse("").PublishTo(new ServerMetrics(registry.Factory()).Consensus.FeatureEnabled);
        var samples = Exposition.Of(registry).Samples;
        Assert.Equal(1, samples["etcd_server_feature_enabled{name=\"TxnModeWriteWithSharedBuffer\",stage=\"BETA\"}"]);
        Assert.Equal(0, samples["etcd_server_feature_enabled{name=\"CompactHashCheck\",stage=\"ALPHA\"}"]);
    }

    [Fact]
    public void Families_without_samples_are_omitted()
    {
        var registry = new CollectorRegistry();
        registry.Factory().CreateCounter("b_total", "B.", ["x"]).WithLabels("q\"b\\n\n").Inc();
        registry.Factory().CreateCounter("c_total", "C.", ["x"]);
        registry.Factory().CreateGauge("a", "A.");
        Assert.Equal(
            ["a A.\n# TYPE a gauge\na 0\n", "b_total B.\n# TYPE b_total counter\nb_total{x=\"q\\\"b\\\\n\\n\"} 1\n"],
            Exposition.TextOf(registry).Split("# HELP ").Skip(1).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void A_sample_reads_back_what_was_counted()
    {
        const string Hard = "a=\"b\",c=\\\"d\\n {}\n 7";
        var registry = new CollectorRegistry();
        registry.Factory().CreateCounter("a_total", "A.", ["x", "y"]).WithLabels(Hard, "").Inc(1.5);
        MetricValue sample = MetricValue.Parse(Exposition.TextOf(registry).Split('\n')[2])!;
        Assert.Equal(("a_total", 1.5), (sample.Name, sample.Value));
        Assert.Equal([("x", Hard), ("y", "")], sample.Labels.Select(static label => (label.Key, label.Value)));
    }

    [Theory]
    [InlineData(0.00001, "1e-05")]
    [InlineData(0.0001, "0.0001")]
    [InlineData(0.5, "0.5")]
    [InlineData(999999, "999999")]
    [InlineData(1000000, "1e+06")]
    [InlineData(1048576, "1.048576e+06")]
    [InlineData(12000000000, "1.2e+10")]
    public void Bounds_are_spelled_as_go_does(double bound, string expected)
    {
        var registry = new CollectorRegistry();
        registry.Factory().CreateHistogram("a", "A.", ["x"], new HistogramConfiguration { Buckets = [bound] }).WithLabels("1048576").Observe(bound);
        string text = Exposition.TextOf(registry);
        Assert.Contains($"\na_bucket{{x=\"1048576\",le=\"{expected}\"}} 1\na_bucket{{x=\"1048576\",le=\"+Inf\"}} 1\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public void Names_types_and_help_are_those_of_etcd()
    {
        var registry = Whole(out _, extensive: true, out var metrics);
        metrics.Consensus.RequestDuration.WithLabels("true", "Put").Observe(1);
        var ours = Exposition.Of(registry);
        Exposition all = GoldenMetrics("metrics-3.6.14.txt"), added = GoldenMetrics("metrics-added-in-3.7.1.txt");
        Assert.Empty(added.Types.Keys.Except(ours.Types.Keys));
        foreach (var (name, type) in ours.Types)
        {
            if (name.StartsWith("etcdnet_", StringComparison.Ordinal)) continue;
            var golden = added.Types.ContainsKey(name) ? added : all;
            Assert.True(golden.Types.TryGetValue(name, out var expected), name);
            Assert.Equal((name, expected, golden.Help[name]), (name, type, ours.Help[name]));
        }
        // Also compare the buckets of etcd's histograms that have no labels.
        var samples = all.Samples.Keys.Concat(added.Samples.Keys);
        foreach (var bucket in samples.Where(key => key.Contains("_bucket{le=", StringComparison.Ordinal)))
        {
            if (ours.Types.ContainsKey(bucket[..bucket.IndexOf("_bucket", StringComparison.Ordinal)]))
                Assert.Contains(bucket, ours.Samples.Keys);
        }
    }

    /// <summary>Reads a scrape of etcd.</summary>
    private static Exposition GoldenMetrics(string name) =>
        Exposition.Parse(File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "Golden", name)));

    private static CollectorRegistry Whole(out GrpcServerMetrics grpc, bool extensive) => Whole(out grpc, extensive, out _);

    private static CollectorRegistry Whole(out GrpcServerMetrics grpc, bool extensive, out ServerMetrics metrics)
    {
        var registry = new CollectorRegistry();
        metrics = new ServerMetrics(registry.Factory());
        grpc = new GrpcServerMetrics(registry.Factory(), [Put, Watch], extensive);
        ProcessMetrics.Define(registry);
        return registry;
    }
}
