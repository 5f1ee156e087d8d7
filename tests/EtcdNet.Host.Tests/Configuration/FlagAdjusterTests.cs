using EtcdNet.Cli.ConfigCheck;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using Serilog;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Tests that harmless values with which etcd starts cause a warning instead of an error.</summary>
public sealed class FlagAdjusterTests
{
    [Theory]
    [InlineData("max-txn-ops", "0", "128")]
    [InlineData("max-txn-ops", "3000000000", "2147483647")]
    [InlineData("max-request-bytes", "0", "1572864")]
    [InlineData("max-request-bytes", "104857600", "67107840")]
    [InlineData("max-learners", "-1", "1")]
    [InlineData("compaction-batch-limit", "1000001", "1000000")]
    [InlineData("grpc-keepalive-interval", "-1s", "0")]
    [InlineData("downgrade-check-time", "-1s", "0")]
    [InlineData("auto-compaction-retention", "-5h", "0")]
    [InlineData("auto-compaction-retention", "3000000000", "0")]
    [InlineData("peer-crl-file", "missing.crl", "")]
    [InlineData("memory-mlock", "true", "false")]
    [InlineData("socket-reuse-port", "true", "false")]
    [InlineData("enable-distributed-tracing", "true", "false", "--distributed-tracing-address=http://127.0.0.1:1")]
    public void An_unusable_value_is_replaced_with_a_warning(
        string flag, string given, string used, string other = "--name=a")
    {
        (FlagValues values, List<Finding> warnings) = Adjust($"--{flag}={given}", other);
        Assert.Equal(used, values.Text(flag));
        Assert.Contains(flag, Assert.Single(warnings).Text, StringComparison.Ordinal);
        Assert.NotNull(Starter.Run($"--{flag}={given}", other).Result.Options);
    }

    [Theory]
    [InlineData("--max-request-bytes=67107840", "--max-learners=0")]
    [InlineData("--auto-compaction-mode=revision", "--auto-compaction-retention=3000000000")]
    [InlineData("--peer-crl-file=missing.crl", "--listen-peer-urls=https://127.0.0.1:2380")]
    [InlineData("--peer-crl-file=missing.crl", "--peer-trusted-ca-file=ca.crt")]
    public void Valid_values_and_settings_that_restrict_access_are_kept(string first, string second) =>
        Assert.Empty(Adjust(first, second).Warnings);

    [Fact]
    public void Unknown_JWT_options_are_dropped_without_logging_their_values()
    {
        (FlagValues values, List<Finding> warnings) = Adjust("--auth-token=jwt,key=hunter2,sign-method=HS256,ttl=0s");
        Assert.Equal("jwt,sign-method=HS256", values.Text("auth-token"));
        Assert.DoesNotContain("hunter2", Assert.Single(warnings).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_negative_log_age_keeps_all_files()
    {
        var run = Starter.Run(
            "--enable-log-rotation", $"--log-outputs={Path.GetTempPath()}{Guid.NewGuid():N}.log",
            "--log-rotation-config-json={\"maxage\":-1}");
        Assert.Equal(TimeSpan.Zero, run.Options.LogRotation!.MaxAge);
        Assert.Contains("out of range", run.Error, StringComparison.Ordinal);
    }

    private static (FlagValues Values, List<Finding> Warnings) Adjust(params string[] arguments)
    {
        var values = new FlagValues();
        ArgumentParser.Parse(arguments, values);
        var sink = new FindingSink();
        using Logger log = new LoggerConfiguration().WriteTo.Sink(sink).CreateLogger();
        new FlagAdjuster(values, log).Run(isLinux: false);
        return (values, sink.Findings);
    }
}
