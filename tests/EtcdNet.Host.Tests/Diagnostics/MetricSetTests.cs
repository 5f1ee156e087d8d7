using System.Text;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Diagnostics;

public sealed class MetricSetTests(ITestOutputHelper output)
{
    private const string Alphabet = "ab \t\n\\\"{},=#né1.";

    [Fact]
    public void Only_valid_samples_of_used_families_are_kept()
    {
        var metrics = MetricSet.Parse("""
            # HELP etcd_server_quota_backend_bytes 5
            etcd_server_quota_backend_bytes 2.147483648e+09 1700000000
            go_goroutines 7
            etcd_server_has_leader NaN
            etcd_server_id{server_id="a1 1
            """);
        Assert.Equal(2147483648d, metrics.Value(MetricNames.Quota));
        Assert.Null(metrics.Value("go_goroutines"));
        Assert.Null(metrics.Value(MetricNames.HasLeader));
        Assert.Empty(metrics.All(MetricNames.ServerId));
    }

    [Fact]
    public void A_histogram_is_counted_per_label()
    {
        var metrics = MetricSet.Parse("""
            etcd_network_peer_round_trip_time_seconds_count{To="a"} 10
            etcd_network_peer_round_trip_time_seconds_bucket{To="a",le="0.0256"} 1
            etcd_network_peer_round_trip_time_seconds_bucket{To="a",le="0.05119999999"} 4
            etcd_network_peer_round_trip_time_seconds_bucket{To="a",le="+Inf"} 10
            etcd_network_peer_round_trip_time_seconds_bucket{To="b",le="0.0512"} 0
            """);
        Assert.Equal((6d, 10d), metrics.CountAbove(MetricNames.RoundTrip, 0.0512, "To", "a"));
    }

    [Fact]
    public void Random_samples_survive_damaged_lines_between_them()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 2000; round++)
        {
            (string first, string second) = (RandomText(random), RandomText(random));
            double value = (random.NextDouble() - 0.5) * Math.Pow(10, random.Next(-9, 19));
            string rest = $"{{a=\"{Escape(first)}\",b=\"{Escape(second)}\"{(round % 2 == 0 ? "," : "")}}} {value:R}";
            var damaged = new StringBuilder(rest[..random.Next(rest.Length)]);
            damaged.Insert(random.Next(damaged.Length + 1), RandomText(random));

            var metrics = MetricSet.Parse($"{MetricNames.Quota}{damaged}\n{MetricNames.ServerId}{rest}\r\n");

            MetricValue sample = Assert.Single(metrics.All(MetricNames.ServerId));
            Assert.Equal((first, second, value), (sample.Label("a"), sample.Label("b"), sample.Value));
        }
    }

    private static string RandomText(Random random) => new(random.GetItems(Alphabet.AsSpan(), random.Next(8)));

    private static string Escape(string text) => text
        .Replace("\\", "\\\\", StringComparison.Ordinal)
        .Replace("\"", "\\\"", StringComparison.Ordinal)
        .Replace("\n", "\\n", StringComparison.Ordinal);
}
