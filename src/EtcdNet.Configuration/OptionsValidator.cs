using System.Runtime.InteropServices;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>Validates combinations of flags, in the same order and with the same messages as etcd.</summary>
public static class OptionsValidator
{
    private const int ElectionTimeoutMaxMs = 50_000;
    private const long MaxRequestBytesRecommended = 10 * 1024 * 1024;
    private const long QuotaBytesRecommended = 8L * 1024 * 1024 * 1024;
    private const int SamplingRateMax = 1_000_000;
    private static readonly TimeSpan MetricsIntervalMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MetricsIntervalMax = TimeSpan.FromHours(24);

    /// <summary>Rejects invalid options and warns about risky ones.</summary>
    /// <exception cref="ConfigurationException">The options are invalid.</exception>
    public static void Validate(EtcdOptions options, ILogger log)
    {
        PlatformValidator.Validate(options, RuntimeInformation.IsOSPlatform);
        CheckLogOutputs(options);
        AuditReader.Validate(options);
        CheckBind(options.ListenPeerUrls);
        CheckBind(options.ListenClientUrls);
        CheckBind(options.ListenClientHttpUrls);
        CheckBind(options.ListenMetricsUrls);
        CheckHosts(options.InitialAdvertisePeerUrls, "--initial-advertise-peer-urls");
        CheckHosts(options.AdvertiseClientUrls, "--advertise-client-urls");
        CheckTimes(options);
        if (options.AdvertiseClientUrls.Count == 0)
            throw new ConfigurationException(
                "--advertise-client-urls is required when --listen-client-urls is set explicitly");
        CheckLimits(options, log);
        CheckTelemetry(options.Telemetry);
        DiscoveryReader.Validate(options);
        BackupReader.Validate(options.Backups);
        TlsValidator.Validate(options, log);
        if (options.Name == "default")
            log.With(("name", options.Name)).Warning("it isn't recommended to use default name, please set a "
                + "value for --name. Note that etcd might run into issue when multiple members have "
                + "the same default name");
        if (options.LogRotation is { WasClamped: true })
            log.Warning("a number in --log-rotation-config-json is out of range; using the nearest valid one");
        if (options.Member.UnsafeNoSync)
            log.Warning("--unsafe-no-fsync is set: acknowledged writes may be lost when the machine fails");
    }

    private static void CheckBind(IReadOnlyList<EtcdUrl> urls)
    {
        foreach (var url in urls)
        {
            if (url is { IsUnix: true, HasUsablePath: false })
                throw new ConfigurationException(
                    $"the path of a unix socket must have 1 to {EtcdUrl.UnixPathBytesMax} bytes ({url})");
            if (url.IsUnix || url.Host == "localhost" || url.Address is not null) continue;
            throw new ConfigurationException($"expected IP in URL for binding ({url})");
        }
    }

    private static void CheckHosts(IReadOnlyList<EtcdUrl> urls, string flag)
    {
        var bad = urls.FirstOrDefault(url => !url.IsUnix && url.Host.Length == 0);
        if (bad is null) return;
        throw new ConfigurationException(
            $"{flag} \"{string.Join(',', urls)}\" must be \"host:port\" (unexpected empty host ({bad}))");
    }

    private static void CheckTimes(EtcdOptions options)
    {
        var heartbeat = (long)options.Member.HeartbeatInterval.TotalMilliseconds;
        var election = (long)options.Member.ElectionTimeout.TotalMilliseconds;
        if (heartbeat == 0) throw new ConfigurationException($"--heartbeat-interval must be >0 (set to {heartbeat}ms)");
        if (election == 0) throw new ConfigurationException($"--election-timeout must be >0 (set to {election}ms)");
        if (5 * heartbeat > election)
            throw new ConfigurationException($"--election-timeout[{election}ms] should be at least as 5 times as "
                + $"--heartbeat-interval[{heartbeat}ms]");
        if (election > ElectionTimeoutMaxMs)
            throw new ConfigurationException(
                $"--election-timeout[{election}ms] is too long, and should be set less than {ElectionTimeoutMaxMs}ms");
    }

    private static void CheckLimits(EtcdOptions options, ILogger log)
    {
        if (options.CompactHashCheckTime <= TimeSpan.Zero)
            throw new ConfigurationException("--compact-hash-check-time must be >0 "
                + $"(set to {GoValue.FormatDuration(options.CompactHashCheckTime)})");
        if (options.Member.Proposals.RequestBytesMax > MaxRequestBytesRecommended)
        {
            log.With(("max-request-bytes", options.Member.Proposals.RequestBytesMax),
                    ("recommended-request-bytes", MaxRequestBytesRecommended))
                .Warning("exceeded recommended request limit");
        }
        if (options.Member.QuotaBytes > QuotaBytesRecommended)
        {
            log.With(("quota-size-bytes", options.Member.QuotaBytes),
                    ("quota-maximum-size-bytes", QuotaBytesRecommended))
                .Warning("quota exceeds the maximum value");
        }
    }

    private static void CheckTelemetry(TelemetryOptions options)
    {
        if (options.Traces && options.SamplesPerMillion < 0)
            throw new ConfigurationException(
                "distributed tracing configurition is not valid: (tracing sampling rate must be positive)");
        if (options.Traces && options.SamplesPerMillion > SamplingRateMax)
            throw new ConfigurationException($"distributed tracing configurition is not valid: "
                + $"(tracing sampling rate must be less than {SamplingRateMax})");
        TimeSpan interval = options.MetricsInterval;
        if (options.Metrics && (interval < MetricsIntervalMin || interval > MetricsIntervalMax))
            throw new ConfigurationException("--etcdnet-otlp-metrics-interval must be at least "
                + $"{GoValue.FormatDuration(MetricsIntervalMin)} and at most "
                + $"{GoValue.FormatDuration(MetricsIntervalMax)} (set to {GoValue.FormatDuration(interval)})");
        if (options is { Any: true, Address: { } address } && CollectorError(address) is { } error)
            throw new ConfigurationException(error);
    }

    /// <summary>Returns why the address of the OpenTelemetry collector is invalid, or null.</summary>
    internal static string? CollectorError(string address) =>
        Uri.TryCreate($"http://{address}/", UriKind.Absolute, out var uri)
        && uri is { Port: > 0, PathAndQuery: "/", UserInfo: "" } && address.LastIndexOf(':') > address.LastIndexOf(']')
            ? null
            : $"--distributed-tracing-address must be \"host:port\" (set to \"{Redactor.OfValue(address)}\")";

    private static void CheckLogOutputs(EtcdOptions options)
    {
        if (options.LogOutputs.Count == 0)
            throw new ConfigurationException("--log-outputs is empty; use 'stderr', 'stdout' or paths of files");
        if (options.LogOutputs.Count > 1 && options.LogOutputs.Contains("default"))
            throw new ConfigurationException("multi logoutput for \"default\" is not supported yet");
        if (options.LogOutputs.Count > 1 && options.LogOutputs.Contains(LogOutput.Journal))
            throw new ConfigurationException($"running with systemd/journal but other '--log-outputs' values "
                + $"([{string.Join(' ', options.LogOutputs.Select(output => $"\"{output}\""))}]) are configured "
                + "with 'default'; override 'default' value with something else");
        var files = options.LogOutputs.Where(static output => !LogOutput.IsStream(output)).ToArray();
        if (options.LogRotation is not null && files.Length != 1)
            throw new ConfigurationException(
                "--log-outputs requires a single file path when --log-rotate-config-json is defined");
        foreach (var path in files)
        {
            if (Directory.Exists(path))
                throw new ConfigurationException($"open sink \"{path}\": open {path}: is a directory");
            if (WriteAccess.IsParentMissing(path))
                throw new ConfigurationException($"open sink \"{path}\": open {path}: no such file or directory");
            if (WriteAccess.Obstacle(path) is { } obstacle)
                throw new ConfigurationException($"open sink \"{path}\": open {obstacle}");
        }
    }
}
