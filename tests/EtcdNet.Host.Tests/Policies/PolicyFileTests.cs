using System.Text;
using EtcdNet.Configuration;
using EtcdNet.Core.Policies;
using EtcdNet.Host.Tests.Diagnostics;
using EtcdNet.Hosting.Policies;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using Prometheus;

namespace EtcdNet.Host.Tests.Policies;

/// <summary>Tests parsing and reloading the policy file, and the doctor's findings about it.</summary>
public sealed class PolicyFileTests(ITestOutputHelper output)
{
    private const string Sample = """
        default: {requests-per-second: 100, burst: 500, bytes-per-second: 1.5MiB}
        anonymous:
          requests-per-second: 5
        clients:
          alice: {watches: 3, bytes-per-second: unlimited}
          Alice: unlimited
        quotas:
          - {prefix: /a/, bytes: 10MB}
          - {prefix: "", keys: 7}
        """;

    [Fact]
    public void Entries_inherit_from_the_default()
    {
        Policy policy = PolicyParser.Parse(Sample, "p");
        Assert.Equal(
            new ClientLimits { RequestsPerSecond = 100, Burst = 500, BytesPerSecond = 3 << 19 }, policy.Default);
        Assert.Equal(policy.Default with { RequestsPerSecond = 5, Burst = 5 }, policy.Anonymous);
        Assert.Equal(policy.Default with { Watches = 3, BytesPerSecond = Policy.Unlimited }, policy.Clients["alice"]);
        Assert.Equal(new ClientLimits(), policy.Clients["Alice"]);
        PrefixQuota[] quotas = [new("/a/", Bytes: 10_000_000), new("", Keys: 7)];
        Assert.Equal(quotas, policy.Quotas);
    }

    [Theory]
    [InlineData("1.073741824e+09", 1 << 30)]
    [InlineData("1_000_000", 1_000_000)]
    [InlineData("0x10", 16)]
    [InlineData("010", 10)]
    public void Numbers_have_the_notations_of_the_configuration_file(string text, long value) => Assert.Equal(
        new PrefixQuota("a", value, value),
        Assert.Single(PolicyParser.Parse($"quotas: [{{prefix: a, bytes: {text}, keys: {text}}}]", "p").Quotas));

    [Theory]
    [InlineData("# nothing", "line 1: the policy file is empty")]
    [InlineData("secret", "line 1: expected keys with values; write 'key: value'")]
    [InlineData("default:\n  watchs: 1", "line 2: unknown key \"watchs\". Did you mean watches?")]
    [InlineData("default: {}\nclients:", "line 2: \"clients\" has no value")]
    [InlineData("default: {}\ndefault: {}", "line 2: \"default\" is already set on line 1")]
    [InlineData("default:\n  burst: 5", "line 2: burst and requests-per-second")]
    [InlineData("default: {leases: 1.5}", "line 1: leases: expected a whole number")]
    [InlineData("default: {leases: 50.000}",
        "line 1: leases: expected a whole number of at least 0, or unlimited, but found \"50.000\"")]
    [InlineData("clients: {root: Unlimited}",
        "line 1: root: expected keys with values, or unlimited, but found \"Unlimited\"")]
    [InlineData("default: {leases: 1e+19}", "line 1: leases: expected a whole number")]
    [InlineData("default: {leases: -1}", "line 1: leases: expected a whole number")]
    [InlineData("default: {bytes-per-second: 99999999TiB}", "line 1: bytes-per-second: expected a size")]
    [InlineData("default: {bytes-per-second: 1.000KB}", "line 1: bytes-per-second: expected a size")]
    [InlineData("quotas:\n- prefix: a", "line 2: a quota needs")]
    [InlineData("quotas:\n- {prefix: a, keys: 1}\n- {prefix: a, keys: 2}", "line 3: the prefix \"a\" already")]
    public void Errors_name_the_line(string text, string expected) => Assert.StartsWith(
        $"p: {expected}", Assert.Throws<ConfigurationException>(() => PolicyParser.Parse(text, "p")).Message);

    [Fact]
    public void Sizes_survive_every_encoding_and_line_ending()
    {
        Random random = Seeded(TestSeed.Next());
        using var directory = new TempDirectory();
        (string Name, long Factor)[] units = [("", 1), ("B", 1), ("kB", 1000), (" MiB", 1 << 20), ("Gi", 1 << 30)];
        Encoding[] encodings = [new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode];
        for (int round = 0; round < 100; round++)
        {
            (string unit, long factor) = units[random.Next(units.Length)];
            int number = random.Next(1_000_000);
            string text = $"quotas:\n  - prefix: /é/\n    bytes: {number}{unit}\n";
            File.WriteAllText(
                directory.At("p"), text.ReplaceLineEndings(random.Next(2) == 0 ? "\n" : "\r\n"),
                encodings[random.Next(encodings.Length)]);
            Assert.Equal(
                new PrefixQuota("/é/", number * factor), Assert.Single(PolicyParser.Read(directory.At("p")).Quotas));
        }
    }

    [Fact]
    public void A_damaged_file_is_parsed_or_rejected_with_its_name()
    {
        Random random = Seeded(TestSeed.Next());
        const string Characters = " \n:-{}[],\"#0.x";
        for (int round = 0; round < 1000; round++)
        {
            char[] text = Sample.ToCharArray(0, random.Next(1, Sample.Length + 1));
            text[random.Next(text.Length)] = Characters[random.Next(Characters.Length)];
            Exception? error = Record.Exception(() => PolicyParser.Parse(new string(text), "p"));
            if (error is not null)
                Assert.StartsWith("p: ", Assert.IsType<ConfigurationException>(error).Message);
        }
    }

    [Fact]
    public async Task Only_valid_and_stable_contents_are_loaded()
    {
        using var directory = new TempDirectory();
        var time = new ManualTimeProvider();
        CollectorRegistry registry = Prometheus.Metrics.NewCustomRegistry();
        List<long> loaded = [];
        string path = directory.At("policy.yml");
        Publish("default: {watches: 1}");
        using var reloader = new PolicyReloader(
            path, policy => loaded.Add(policy.Default.Watches), new PolicyMetrics(registry, time), time,
            Serilog.Core.Logger.None);

        Publish("default:\n  watches: 2");
        Check(1);
        Publish("default:\n  watches: 200");
        Check(3);
        Publish("default: {watches: 3");
        Check(3);
        File.Delete(path);
        Check(3);
        Assert.Equal("1 200", string.Join(' ', loaded));
        Assert.Contains("etcdnet_policy_reload_failures_total 2\n", await ScrapeAsync(registry));
        Assert.Contains("etcdnet_policy_last_reload_successful 0\n", await ScrapeAsync(registry));
        Publish("default: {watches: 4}");
        Check(2);
        Assert.Equal(4, loaded[^1]);
        Assert.Contains("etcdnet_policy_last_reload_successful 1\n", await ScrapeAsync(registry));

        // Swaps a symbolic link, as Kubernetes does for a ConfigMap.
        void Publish(string text)
        {
            string target = directory.At(Guid.NewGuid().ToString());
            File.WriteAllText(target, text);
            File.Delete(path);
            File.CreateSymbolicLink(path, target);
        }

        void Check(int times)
        {
            for (int i = 0; i < times; i++)
                time.Advance(PolicyReloader.CheckInterval);
        }
    }

    [Theory]
    [InlineData(1, 79, 601, "ok")]
    [InlineData(0, 79, 601, "warning")]
    [InlineData(1, 80, 601, "warning")]
    [InlineData(1, 100, 601, "error")]
    [InlineData(1, 79, 10, "warning")]
    public void The_doctor_reports_reloads_quotas_and_rejections(int reloaded, int used, int age, string severity)
    {
        string metrics = $"etcdnet_policy_last_reload_successful {reloaded}\n"
            + "etcdnet_policy_quota_limit{prefix=\"a\",resource=\"keys\"} 100\n"
            + $"etcdnet_policy_quota_used{{prefix=\"a\",resource=\"keys\"}} {used}\n"
            + $"etcdnet_policy_last_rejection_timestamp_seconds{{limit=\"leases\"}} {SampleCluster.Now - age}\n";
        Assert.Equal(severity, SampleCluster.Of(SampleCluster.Up(1, metrics)).Check("limits").Severity);
    }

    private static async Task<string> ScrapeAsync(CollectorRegistry registry)
    {
        using var text = new MemoryStream();
        await registry.CollectAndExportAsTextAsync(text);
        return Encoding.UTF8.GetString(text.ToArray());
    }

    private Random Seeded(int seed)
    {
        output.WriteLine($"seed {seed}");
        return new Random(seed);
    }
}
