namespace EtcdNet.Conformance.Configuration;

/// <summary>The format of a value in a configuration file.</summary>
internal enum FileForm
{
    /// <summary>Unquoted, for numbers and booleans.</summary>
    Plain,

    /// <summary>A quoted string.</summary>
    Text,

    /// <summary>A number of nanoseconds.</summary>
    Duration,

    /// <summary>Not allowed in a file. etcd accepts the setting only on the command line.</summary>
    None,
}

/// <summary>An etcd 3.5 flag with typical values.</summary>
/// <param name="Name">The name without leading dashes.</param>
/// <param name="Form">The format in a configuration file.</param>
/// <param name="Good">Values that etcd accepts.</param>
internal sealed record Setting(string Name, FileForm Form, params string[] Good)
{
    /// <summary>Values that etcd may reject.</summary>
    public string[] Bad { get; init; } = [];

    /// <summary>The settings that the generator uses. URLs, names and TLS files have separate cases.</summary>
    public static IReadOnlyList<Setting> All { get; } =
    [
        new("data-dir", FileForm.Text, "data", "{dir}/data", "./a b", ""),
        new("wal-dir", FileForm.Text, "", "wal"),
        new("snapshot-count", FileForm.Plain, "1", "5000", "10000", "500000") { Bad = ["0", "-1", "many"] },
        new("heartbeat-interval", FileForm.Plain, "50", "100", "150") { Bad = ["0", "500", "100ms"] },
        new("election-timeout", FileForm.Plain, "1000", "1550", "5000", "50000") { Bad = ["0", "50001", "5s"] },
        new("initial-election-tick-advance", FileForm.Plain, "true", "false"),
        new("max-snapshots", FileForm.Plain, "0", "5", "10"),
        new("max-wals", FileForm.Plain, "0", "5", "10") { Bad = ["-1"] },
        new("quota-backend-bytes", FileForm.Plain, "0", "8589934592", "17179869184", "-1") { Bad = ["8G", "1e9"] },
        new("backend-batch-limit", FileForm.Plain, "0", "10000"),
        new("backend-batch-interval", FileForm.Duration, "0s", "100ms"),
        new("backend-bbolt-freelist-type", FileForm.Text, "map", "array"),
        new("max-txn-ops", FileForm.Plain, "128", "10000"),
        new("max-request-bytes", FileForm.Plain, "1572864", "10485760", "33554432") { Bad = ["1.5MB"] },
        new("max-concurrent-streams", FileForm.Plain, "1000", "4294967295") { Bad = ["4294967296"] },
        new("enable-grpc-gateway", FileForm.Plain, "true", "false"),
        new("grpc-keepalive-min-time", FileForm.Duration, "5s", "1m30s") { Bad = ["5"] },
        new("grpc-keepalive-interval", FileForm.Duration, "2h", "0s", "1.5h"),
        new("grpc-keepalive-timeout", FileForm.Duration, "20s"),
        new("socket-reuse-port", FileForm.None, "true", "false"),
        new("initial-cluster-state", FileForm.Text, "new") { Bad = ["New", "fresh"] },
        new("initial-cluster-token", FileForm.Text, "etcd-cluster", "my cluster", "k8s_etcd", "Zürich"),
        new("strict-reconfig-check", FileForm.Plain, "true", "false"),
        new("pre-vote", FileForm.Plain, "true", "false"),
        new("auto-compaction-mode", FileForm.Text, "periodic", "revision") { Bad = ["hourly"] },
        new("auto-compaction-retention", FileForm.Text, "0", "1", "8", "1000") { Bad = ["1d", "often"] },
        new("enable-v2", FileForm.Plain, "true", "false"),
        new("cors", FileForm.Text, "*", "https://a.example", "http://a.example:8080,https://b.example"),
        new("host-whitelist", FileForm.Text, "*", "localhost", "a.example,b.example"),
        new("client-cert-auth", FileForm.None, "false", "true"),
        new("peer-client-cert-auth", FileForm.None, "false"),
        new("cert-file", FileForm.None, "", "{pki}/server.pem", "{dir}/missing.pem"),
        new("self-signed-cert-validity", FileForm.Plain, "1", "10"),
        new("cipher-suites", FileForm.None, "", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384") { Bad = ["TLS_SOMETHING"] },
        new("tls-min-version", FileForm.Text, "TLS1.2", "TLS1.3") { Bad = ["TLS1.4", "1.2"] },
        new("auth-token", FileForm.Text, "simple") { Bad = ["jwt", "complex"] },
        new("bcrypt-cost", FileForm.Plain, "4", "10", "12"),
        new("auth-token-ttl", FileForm.Plain, "300", "3600"),
        new("enable-pprof", FileForm.Plain, "true", "false"),
        new("metrics", FileForm.Text, "basic", "extensive"),
        new("logger", FileForm.Text, "zap") { Bad = ["capnslog"] },
        new("log-level", FileForm.Text, "info", "debug") { Bad = ["loud"] },
        new("log-outputs", FileForm.None, "default", "stderr", "stdout", "etcd.log", "stderr,etcd.log"),
        new("proxy", FileForm.None, "off"),
        new("experimental-initial-corrupt-check", FileForm.Plain, "true", "false"),
        new("experimental-corrupt-check-time", FileForm.Duration, "0s", "12h"),
        new("experimental-compact-hash-check-enabled", FileForm.Plain, "true", "false"),
        new("experimental-compact-hash-check-time", FileForm.Duration, "1m", "1h") { Bad = ["0s", "-1s"] },
        new("experimental-enable-lease-checkpoint", FileForm.Plain, "true", "false"),
        new("experimental-compaction-batch-limit", FileForm.Plain, "1000", "100"),
        new("experimental-compaction-sleep-interval", FileForm.Duration, "10ms"),
        new("experimental-watch-progress-notify-interval", FileForm.Duration, "10m", "5s"),
        new("experimental-warning-apply-duration", FileForm.Duration, "100ms", "1s"),
        new("experimental-txn-mode-write-with-shared-buffer", FileForm.Plain, "true", "false"),
        new("experimental-bootstrap-defrag-threshold-megabytes", FileForm.Plain, "0", "100"),
        new("experimental-stop-grpc-service-on-defrag", FileForm.Plain, "true", "false"),
        new("experimental-downgrade-check-time", FileForm.Duration, "5s", "1m"),
        new("v2-deprecation", FileForm.Text, "not-yet", "write-only"),
        new("unsafe-no-fsync", FileForm.Plain, "true", "false"),
    ];
}
