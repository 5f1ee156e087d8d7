
namespace EtcdNet.Configuration.Flags;

public static partial class FlagTable
{
    /// <summary>
    /// EtcdNet's own flags, apart from <see cref="BackupFlags"/>. The prefix etcdnet- prevents collisions with etcd's
    /// flags.
    /// </summary>
    private static Flag[] OwnFlags =>
    [
        new("etcdnet-client-cert-allowed-cn", FlagKind.List, "", FlagGroup.Security, FlagStatus.Built,
            "Allowed common names; client certificates must have one of them. In etcd only available in the configuration file.")
            { YamlPath = "client-transport-security.allowed-cn", Versions = "EtcdNet" },
        new("etcdnet-metrics-skip-client-san-verification", FlagKind.Bool, "false", FlagGroup.Security, FlagStatus.Built,
            "Do not check the remote address against the SANs of client certificates on metrics listeners. In etcd only available in the configuration file.")
            { YamlPath = "client-transport-security.skip-client-san-verification", Versions = "EtcdNet" },
        new("etcdnet-otlp-metrics", FlagKind.Bool, "false", FlagGroup.Tracing, FlagStatus.Built,
            "Also export the metrics to the collector at --distributed-tracing-address.") { Versions = "EtcdNet" },
        new("etcdnet-otlp-metrics-interval", FlagKind.Duration, "1m", FlagGroup.Tracing, FlagStatus.Built,
            "Interval between metrics exports; at least 1s.") { Versions = "EtcdNet" },
        new("etcdnet-otlp-logs", FlagKind.Bool, "false", FlagGroup.Tracing, FlagStatus.Built,
            "Also export the log to the collector at --distributed-tracing-address.") { Versions = "EtcdNet" },
        new("etcdnet-audit-log", FlagKind.Text, "", FlagGroup.Logging, FlagStatus.Built,
            "Where to record who changed which keys, without values: stdout, stderr or a file path.")
            { Versions = "EtcdNet" },
        new("etcdnet-audit-exclude", FlagKind.List, "", FlagGroup.Logging, FlagStatus.Built,
            "Key prefixes that the audit log omits, except for deletions of ranges.") { Versions = "EtcdNet" },
        new("etcdnet-audit-max-bytes", FlagKind.Int, "536870912", FlagGroup.Logging, FlagStatus.Built,
            "Total size of the audit log and its seven rotated files; at least 1 MiB (0: never rotate).")
            { Versions = "EtcdNet" },
        new("etcdnet-memory-quota-bytes", FlagKind.Int, "0", FlagGroup.Member, FlagStatus.Built,
            "Estimated memory for keys, revisions, leases, users and roles, in bytes, at which the NOSPACE alarm is "
            + "raised (0: derived from the memory limit of the process; negative: unlimited).")
            { Versions = "EtcdNet" },
        new("etcdnet-memory-budget-bytes", FlagKind.Int, "0", FlagGroup.Member, FlagStatus.Built,
            "Memory for connections and work in flight, in bytes; values below 8 MiB count as 8 MiB "
            + "(0: derived from the memory limit of the process; negative: unlimited).") { Versions = "EtcdNet" },
        new("etcdnet-policy-file", FlagKind.Text, "", FlagGroup.Member, FlagStatus.Built,
            "Path to a YAML file with limits per client and quotas per key prefix. It is reloaded when it changes.")
            { Versions = "EtcdNet" },
        new("etcdnet-console", FlagKind.Bool, "true", FlagGroup.Member, FlagStatus.Built,
            "Serve the web console at /console on the client URLs. "
            + "The default is false with --enable-grpc-gateway=false.") { Versions = "EtcdNet" },
        new("etcdnet-grpc-reflection", FlagKind.Bool, "false", FlagGroup.Member, FlagStatus.Built,
            "Enable gRPC reflection, for tools such as grpcurl.") { Versions = "EtcdNet" },
        new("etcdnet-join", FlagKind.Urls, "", FlagGroup.Clustering, FlagStatus.Built,
            "Peer URLs of the members. An empty member bootstraps with them, joins them or replaces its former self. "
            + "Replaces --initial-cluster, and turns on automatic promotion after 5s.") { Versions = "EtcdNet" },
        new("etcdnet-join-token-file", FlagKind.Text, "", FlagGroup.Clustering, FlagStatus.Built,
            "Path to a secret that all members share. --etcdnet-join requires it unless peers verify certificates.")
            { Versions = "EtcdNet" },
        new("etcdnet-join-recovery", FlagKind.List, "", FlagGroup.Clustering, FlagStatus.Built,
            "What to start with if all members are empty: restore:ID[@REVISION] or discard:ID for a history in the "
            + "backups, or snapshot:PATH. Only discard:ID works without --etcdnet-join.") { Versions = "EtcdNet" },
        new("etcdnet-auto-promote", FlagKind.Bool, "false", FlagGroup.Clustering, FlagStatus.Built,
            "As the leader, promote learners that have caught up and stayed healthy.") { Versions = "EtcdNet" },
        new("etcdnet-auto-promote-after", FlagKind.Duration, "30s", FlagGroup.Clustering, FlagStatus.Built,
            "How long a learner must stay healthy before it is promoted; 1s to 24h.") { Versions = "EtcdNet" },
        new("etcdnet-auto-promote-exclude", FlagKind.List, "", FlagGroup.Clustering, FlagStatus.Built,
            "Names of learners that are never promoted automatically.") { Versions = "EtcdNet" },
        new("etcdnet-auto-disarm", FlagKind.Bool, "false", FlagGroup.Member, FlagStatus.Built,
            "As the leader, clear the NOSPACE alarm once all members have free space again.") { Versions = "EtcdNet" },
        new("etcdnet-auto-disarm-after", FlagKind.Duration, "1m", FlagGroup.Member, FlagStatus.Built,
            "How long all members must have free space before the alarm is cleared; 1s to 24h.")
            { Versions = "EtcdNet" },
        new("etcdnet-state-check-interval", FlagKind.Duration, "5s", FlagGroup.Clustering, FlagStatus.Built,
            "How often to compare a summary of the data with the other members. A member that differs from a majority "
            + "stops serving clients (0: never compare).") { Versions = "EtcdNet" },
        new("etcdnet-role", FlagKind.Text, "member", FlagGroup.Clustering, FlagStatus.Built,
            "member, replica (a learner that serves clients and is never promoted automatically) or arbiter (a voter "
            + "that leads only when it must).") { Versions = "EtcdNet" },
        new("etcdnet-leader-priority", FlagKind.Int, "0", FlagGroup.Clustering, FlagStatus.Built,
            "Preference for this member as the leader, from -100 to 100. The leader hands over to a member with a "
            + "higher value that has been healthy for ten election timeouts.") { Versions = "EtcdNet" },
        new("etcdnet-early-redirect", FlagKind.Bool, "false", FlagGroup.Clustering, FlagStatus.Built,
            "When stalled or isolated, send Go clients and their watches to other members at once. Set it only if "
            + "every Go client knows all endpoints.") { Versions = "EtcdNet" },
        new("etcdnet-infer-peer-urls", FlagKind.Bool, "false", FlagGroup.Clustering, FlagStatus.Built,
            "Without --initial-advertise-peer-urls, advertise the URLs that --initial-cluster lists for this member.")
            { Versions = "EtcdNet" },
    ];
}
