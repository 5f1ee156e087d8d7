using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>
/// Replaces flag values with which etcd starts, but which EtcdNet cannot use, and logs a warning for each. None of the
/// replacements can lose data or open access.
/// </summary>
/// <param name="values">The flags, in which deprecated names must already be resolved.</param>
/// <param name="log">Receives the warnings.</param>
internal sealed class FlagAdjuster(FlagValues values, ILogger log)
{
    private static readonly (string Flag, long Min, long Max)[] s_ranges =
    [
        ("max-txn-ops", 1, int.MaxValue), ("max-request-bytes", 1, WalOptions.EntryBytesMaxDefault),
        ("max-learners", 0, int.MaxValue), ("compaction-batch-limit", 0, 1_000_000),
        ("etcdnet-leader-priority", -100, 100),
    ];

    private static readonly string[] s_durations =
    [
        "grpc-keepalive-min-time", "grpc-keepalive-interval", "grpc-keepalive-timeout", "warning-apply-duration",
        "warning-unary-request-duration", "corrupt-check-time", "downgrade-check-time", "auto-compaction-retention",
        "etcdnet-state-check-interval",
    ];

    private static readonly string[] s_linuxOnly = ["memory-mlock", "socket-reuse-port"];

    /// <summary>Adjusts the values in place.</summary>
    public void Run(bool isLinux)
    {
        foreach ((string flag, long min, long max) in s_ranges)
        {
            if (values.Integer(flag) < min)
                Replace(flag, min < 0 ? $"{min}" : FlagTable.ByName[flag].Default, $"the minimum is {min}");
            else if (values.Integer(flag) > max)
                Replace(flag, $"{max}", $"the maximum is {max}");
        }
        foreach (string flag in s_durations)
        {
            if (GoValue.TryParseDuration(values.Text(flag), out TimeSpan duration) && duration < TimeSpan.Zero)
                Replace(flag, "0", "it is negative");
        }
        foreach (string flag in s_linuxOnly.Where(flag => !isLinux && values.Bool(flag)))
            Replace(flag, "false", "it requires Linux");
        if (values.Text("auto-compaction-mode") == "periodic"
            && long.TryParse(values.Text("auto-compaction-retention"), out long hours)
            && hours > CompactionRetention.HoursMax)
            Replace("auto-compaction-retention", "0", "it is too large");
        if (values.Bool("enable-distributed-tracing")
            && OptionsValidator.CollectorError(values.Text("distributed-tracing-address")) is { } error)
            Replace("enable-distributed-tracing", "false", error);
        if (values.Text("peer-crl-file") is { Length: > 0 } crl && !File.Exists(crl) && !MayUsePeerTls())
            Replace("peer-crl-file", "", "the file is missing, and peers do not use TLS");
        AdjustJwtOptions();
        AdjustInitialCluster();
    }

    private bool MayUsePeerTls() =>
        values.Urls("listen-peer-urls").Any(static url => url.IsTls) || values.Bool("peer-auto-tls")
        || values.Text("peer-cert-file").Length + values.Text("peer-trusted-ca-file").Length > 0;

    private void AdjustJwtOptions()
    {
        string[] parts = values.Text("auth-token").Split(',');
        if (parts[0] != "jwt" || parts.Where(IsIgnored).ToArray() is not [_, ..] ignored)
            return;
        Replace(
            "auth-token", string.Join(',', parts.Where(static part => !IsIgnored(part))),
            $"unknown or unusable JWT options: {string.Join(", ", ignored.Select(static part => part.Split('=')[0]))}");

        static bool IsIgnored(string option) => option.Split('=') switch
        {
            ["ttl", var text] => GoValue.TryParseDuration(text, out TimeSpan ttl) && ttl <= TimeSpan.Zero,
            [not ("sign-method" or "pub-key" or "priv-key"), _] => true,
            _ => false,
        };
    }

    // etcd parses the flag only for a member without data.
    private void AdjustInitialCluster()
    {
        try
        {
            InitialCluster.Parse(values.Text("initial-cluster"));
        }
        catch (ConfigurationException error)
        {
            if (DataDirectoryProbe.IsIn(OptionsReader.DataDirectory(values)))
                Replace("initial-cluster", "", error.Message);
        }
    }

    private void Replace(string name, string text, string reason)
    {
        Flag flag = FlagTable.ByName[name];
        log.With(("flag-name", name), ("used", Redactor.Of(flag, text)), ("reason", Redactor.Of(reason)))
            .Warning("replacing the value of a flag");
        values.Set(flag, text, values.Origin(name));
    }
}
