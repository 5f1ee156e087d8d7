using System.Diagnostics;
using System.Text.RegularExpressions;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Testing.Processes;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>
/// Tests etcd 3.4 and 3.5 flags with empty values, different case and old names. The expected behaviour was observed on
/// etcd 3.5.30.
/// </summary>
public sealed partial class EtcdFlagTests
{
    /// <summary>Flags whose default in etcd's help is a value that etcd rejects.</summary>
    private static readonly HashSet<string> s_misprints = ["backend-batch-interval", "max-concurrent-streams"];

    [Fact]
    public void Every_flag_in_the_help_of_the_installed_etcds_is_known_with_its_default()
    {
        foreach (ServerTarget etcd in new[] { ServerTarget.Oracle, ServerTarget.Installed })
        {
            (string Name, string Default)[] flags = [.. HelpOf(etcd)];
            Assert.True(flags.Length >= 80, $"{etcd.Name} shows {flags.Length} flags");
            Assert.Equal([], flags.Select(static flag => flag.Name).Where(static name => !FlagTable.ByName.ContainsKey(name)));
            Assert.Equal([], flags.Where(static flag => !s_misprints.Contains(flag.Name) && FlagCheck.Error(FlagTable.ByName[flag.Name], flag.Default) is not null));
        }
    }

    [Theory]
    [InlineData("name")]
    [InlineData("initial-cluster-token")]
    [InlineData("listen-peer-urls")]
    [InlineData("initial-advertise-peer-urls")]
    [InlineData("advertise-client-urls")]
    [InlineData("listen-metrics-urls")]
    [InlineData("auto-compaction-mode")]
    [InlineData("auto-compaction-retention")]
    [InlineData("backend-bbolt-freelist-type")]
    [InlineData("auth-token")]
    [InlineData("metrics")]
    [InlineData("log-level")]
    [InlineData("log-rotation-config-json")]
    [InlineData("tls-min-version")]
    [InlineData("tls-max-version")]
    [InlineData("host-whitelist")]
    [InlineData("discovery")]
    [InlineData("discovery-proxy")]
    [InlineData("discovery-srv")]
    [InlineData("experimental-enable-v2v3")]
    [InlineData("experimental-distributed-tracing-address")]
    public void An_empty_value_is_taken_where_etcd_takes_it(string name)
    {
        Starter empty = Starter.Run($"--{name}=");
        Assert.NotNull(empty.Options);
        Assert.DoesNotContain("no longer supported", empty.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("pre-vote")]
    [InlineData("heartbeat-interval")]
    [InlineData("grpc-keepalive-timeout")]
    [InlineData("max-concurrent-streams")]
    [InlineData("quota-backend-bytes")]
    [InlineData("initial-cluster-state")]
    [InlineData("discovery-fallback")]
    [InlineData("proxy")]
    [InlineData("v2-deprecation")]
    public void And_refused_where_etcd_refuses_it(string name)
    {
        Starter empty = Starter.Run($"--{name}=");
        Assert.Equal(2, empty.Result.ExitCode);
        Assert.Contains($"-{name}: ", empty.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void What_an_empty_value_means_is_what_it_means_to_etcd()
    {
        EtcdOptions given = Starter.Run(
            "--name=a", "--listen-peer-urls=", "--listen-client-urls=", "--advertise-client-urls=", "--initial-advertise-peer-urls=", "--metrics=", "--log-level=",
            "--auto-compaction-retention=", "--auth-token=").Options;
        EtcdOptions plain = Starter.Run("--name=a").Options;
        Assert.Equal(plain.ListenPeerUrls, given.ListenPeerUrls);
        Assert.Equal(plain.ListenClientUrls, given.ListenClientUrls);
        Assert.Equal(plain.AdvertiseClientUrls, given.AdvertiseClientUrls);
        Assert.Equal(plain.InitialCluster.ToString(), given.InitialCluster.ToString());
        Assert.Equal(
            (plain.ExtensiveMetrics, plain.LogLevel, RetentionOf(plain), plain.Member.AuthToken),
            (given.ExtensiveMetrics, given.LogLevel, RetentionOf(given), given.Member.AuthToken));
        Assert.Contains("--advertise-client-urls is required", Starter.Run("--listen-client-urls=").Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--name=")]
    [InlineData("--initial-cluster=")]
    public void An_empty_name_or_cluster_founds_no_member(string argument)
    {
        EtcdOptions options = Starter.Run(argument).Options;
        var refused = Assert.Throws<ConfigurationException>(() => options.InitialCluster.VerifyBootstrap(options.Name, options.InitialAdvertisePeerUrls));
        Assert.Equal($"couldn't find local name \"{options.Name}\" in the initial cluster configuration", refused.Message);
    }

    [Fact]
    public void The_default_cluster_under_another_name_is_that_of_the_member() =>
        Assert.Equal("a=http://localhost:2380", Starter.Run("--name=a", "--initial-cluster=default=http://localhost:2380").Options.InitialCluster.ToString());

    [Theory]
    [InlineData("1")]
    [InlineData("")]
    public void Without_a_mode_nothing_is_compacted_and_a_number_is_warned_of(string retention)
    {
        Starter run = Starter.Run("--auto-compaction-mode=", $"--auto-compaction-retention={retention}");
        Assert.Equal(default, RetentionOf(run.Options));
        Assert.Equal(retention.Length > 0, run.Error.Contains("automatic compaction is off because --auto-compaction-mode is empty", StringComparison.Ordinal));
        Assert.Contains("--auto-compaction-mode is empty", Starter.Run("--auto-compaction-mode=", "--auto-compaction-retention=1h").Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("WARN", LogEventLevel.Warning)]
    [InlineData("Warn", LogEventLevel.Warning)]
    [InlineData("dEBUG", LogEventLevel.Debug)]
    [InlineData("dpanic", LogEventLevel.Fatal)]
    [InlineData("", LogEventLevel.Information)]
    public void Log_levels_may_have_any_letters(string text, LogEventLevel level)
    {
        Assert.Equal(level, Starter.Run("--log-level", text).Options.LogLevel);
        Assert.Equal(level, Starter.RunWith(new() { ["ETCD_LOG_LEVEL"] = text }).Options.LogLevel);
        Assert.Contains("must be one of debug, info, warn, error", Starter.Run("--log-level=warning").Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("debug", "log-level=debug", "--debug")]
    [InlineData("log-output", "log-outputs", "--log-output=stdout")]
    [InlineData("experimental-backend-bbolt-freelist-type", "backend-bbolt-freelist-type", "--experimental-backend-bbolt-freelist-type=array")]
    public void A_dropped_flag_with_a_successor_is_handed_on(string old, string successor, string argument)
    {
        Starter run = Starter.Run(argument);
        Assert.NotNull(run.Options);
        Assert.Contains($"\"msg\":\"flag is deprecated\",\"flag-name\":\"{old}\",\"use-instead\":\"{successor}\"", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void What_is_handed_on_counts_unless_the_successor_was_given_too()
    {
        Assert.Equal(LogEventLevel.Debug, Starter.Run("--debug").Options.LogLevel);
        Assert.Equal(LogEventLevel.Information, Starter.Run("--debug=false").Options.LogLevel);
        Assert.Equal(LogEventLevel.Warning, Starter.Run("--debug", "--log-level=warn").Options.LogLevel);
        Assert.Equal(["stdout"], Starter.Run("--log-output=stdout").Options.LogOutputs);
    }

    [Theory]
    [InlineData("--experimental-enable-v2v3", "/v3")]
    [InlineData("--logger", "capnslog")]
    [InlineData("--log-package-levels", "etcdserver=DEBUG")]
    [InlineData("--discovery-proxy", "http://127.0.0.1:1")]
    [InlineData("--discovery-fallback", "proxy")]
    [InlineData("--next-cluster-version-compatible")]
    [InlineData("--proxy-dial-timeout", "7")]
    public void A_dropped_flag_without_a_successor_is_warned_of(params string[] arguments)
    {
        Starter run = Starter.Run(arguments);
        Assert.NotNull(run.Options);
        Assert.Contains($"\"msg\":\"flag is no longer supported - ignoring\",\"flag-name\":\"{arguments[0][2..]}\",\"reason\":\"", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--enable-v2")]
    [InlineData("--enable-v2=false")]
    [InlineData("--logger=zap")]
    [InlineData("--proxy=off")]
    [InlineData("--discovery-fallback=exit")]
    public void Nor_is_anything_said_of_one_that_asks_for_nothing(string argument)
    {
        Starter run = Starter.Run(argument);
        Assert.NotNull(run.Options);
        Assert.DoesNotContain("flag-name", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void V2_discovery_is_refused_with_what_replaces_it()
    {
        Starter run = Starter.Run("--name=a", "--discovery=http://127.0.0.1:1/token");
        Assert.Equal(1, run.Result.ExitCode);
        Assert.Contains("use --discovery-token and --discovery-endpoints, or --initial-cluster", run.Error, StringComparison.Ordinal);
        Assert.Contains("multiple discovery or bootstrap flags are set", Starter.Run("--discovery=http://127.0.0.1:1/token", "--initial-cluster=default=http://localhost:2380").Error, StringComparison.Ordinal);
    }

    [Fact]
    public void An_unknown_value_of_metrics_means_basic_as_in_etcd()
    {
        Starter run = Starter.Run("--metrics=Extensive");
        Assert.False(run.Options.ExtensiveMetrics);
        Assert.Contains("unknown value of --metrics; using 'basic'", run.Error, StringComparison.Ordinal);
        Assert.True(Starter.Run("--metrics=extensive").Options.ExtensiveMetrics);
    }

    [Theory]
    [InlineData(3, 10, "\"msg\":\"use default bcrypt cost instead of the invalid given cost\",\"min-cost\":4,\"max-cost\":31,\"default-cost\":10,\"given-cost\":3")]
    [InlineData(32, 10, "use default bcrypt cost instead of the invalid given cost")]
    [InlineData(4_294_967_300, 10, "\"given-cost\":4294967300")]
    [InlineData(4, 4, null)]
    [InlineData(31, 31, null)]
    public void A_bcrypt_cost_that_cannot_be_used_is_the_default(long given, int used, string? warning) =>
        AssertAdjusted($"--bcrypt-cost={given}", static options => options.Member.BcryptCost, used, warning);

    [Theory]
    [InlineData("5ms", 100, "\"msg\":\"adjusting watch progress notify interval to minimum period\",\"min-watch-progress-notify-interval\":\"100ms\"")]
    [InlineData("100ms", 100, null)]
    [InlineData("0", 600_000, null)]
    [InlineData("-1s", 600_000, null)]
    public void A_time_between_progress_notifications_that_is_too_short_is_the_shortest(string given, long milliseconds, string? warning) =>
        AssertAdjusted($"--watch-progress-notify-interval={given}",
            static options => (long)options.Member.WatchProgressInterval.TotalMilliseconds, milliseconds, warning);

    [Fact]
    public void Numbers_of_0_that_mean_a_default_to_etcd_do_so_here()
    {
        AssertAdjusted("--snapshot-count=0", static options => options.Member.SnapshotCount, 10_000UL, null);
        AssertAdjusted("--max-concurrent-streams=0", static options => options.MaxConcurrentStreams, uint.MaxValue, null);
    }

    [Fact]
    public void A_log_file_that_cannot_be_made_is_refused_in_etcds_words()
    {
        using var directory = new TempDirectory();
        string absent = directory.At("absent/x.log");
        Assert.Contains($"open sink \\\"{absent}\\\": open {absent}: no such file or directory", Starter.Run("--log-outputs", absent).Error, StringComparison.Ordinal);
        Assert.Contains($"open {directory.Path}: is a directory", Starter.Run("--log-outputs", directory.Path).Error, StringComparison.Ordinal);
        Assert.Equal([directory.At("x.log")], Starter.Run("--log-outputs", directory.At("x.log")).Options.LogOutputs);
        Assert.Empty(Directory.GetFileSystemEntries(directory.Path));
    }

    private static CompactionRetention RetentionOf(EtcdOptions options) =>
        new(options.Member.AutoCompactionPeriod, options.Member.AutoCompactionRevisions);

    private static void AssertAdjusted<T>(string argument, Func<EtcdOptions, T> value, T expected, string? warning)
    {
        Starter run = Starter.Run("--name=a", "--data-dir=a", argument);
        Assert.Equal(expected, value(run.Options));
        if (warning is null)
            Assert.Empty(run.Error);
        else
            Assert.Contains(warning, run.Error, StringComparison.Ordinal);
    }

    private static IEnumerable<(string Name, string Default)> HelpOf(ServerTarget etcd)
    {
        using Process process = Process.Start(new ProcessStartInfo(etcd.Binary, ["--help"]) { RedirectStandardOutput = true, RedirectStandardError = true })!;
        Task<string> error = process.StandardError.ReadToEndAsync();
        string help = process.StandardOutput.ReadToEnd() + error.Result;
        process.WaitForExit();
        foreach (Match match in HelpLine().Matches(help))
        {
            // Some have quotes around their default, some do not, and some show none.
            Group shown = match.Groups[2].Success ? match.Groups[2] : match.Groups[3];
            yield return (match.Groups[1].Value, shown.Success ? shown.Value : FlagTable.ByName.GetValueOrDefault(match.Groups[1].Value)?.Default ?? "");
        }
    }

    [GeneratedRegex("""^  --([a-z0-9.-]+)(?: '([^'\n]*)'| (\S+))?$""", RegexOptions.Multiline)]
    private static partial Regex HelpLine();
}
