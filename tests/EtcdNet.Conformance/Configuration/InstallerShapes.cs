namespace EtcdNet.Conformance.Configuration;

/// <summary>
/// Configurations as common installers write them, with local addresses. Both servers must start with each.
/// </summary>
internal static class InstallerShapes
{
    public static IEnumerable<ConfigurationCase> All =>
    [
        Unit, DebianDefaults, Sample, SampleFilledIn, KubeadmPod, Kubespray, Pigsty, PigstyWithLog, Chart, ChartWithAccount, PatroniCompose, PatroniGuide, Container,
    ];

    /// <summary>The variables of Debian's unit file, with only the ports changed.</summary>
    private static ConfigurationCase Unit => new("systemd unit")
    {
        Environment = Variables(
            "DAEMON_ARGS=", "ETCD_NAME=host-1", "ETCD_DATA_DIR={dir}/var/lib/etcd/default", "ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:{client}",
            "ETCD_ADVERTISE_CLIENT_URLS=http://localhost:{client}", "ETCD_LISTEN_PEER_URLS=http://127.0.0.1:{peer}", "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:{peer}"),
    };

    private static ConfigurationCase DebianDefaults => new("/etc/default/etcd")
    {
        Environment = Variables(
            "ETCD_NAME=db1", "ETCD_DATA_DIR={dir}/default", "ETCD_WAL_DIR=", "ETCD_SNAPSHOT_COUNT=10000", "ETCD_HEARTBEAT_INTERVAL=100", "ETCD_ELECTION_TIMEOUT=1000",
            "ETCD_MAX_SNAPSHOTS=5", "ETCD_MAX_WALS=5", "ETCD_CORS=", "ETCD_LISTEN_PEER_URLS=http://127.0.0.1:{peer},http://127.0.0.1:{other}",
            "ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:{client}", "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:{peer}", "ETCD_INITIAL_CLUSTER=db1=http://127.0.0.1:{peer}",
            "ETCD_INITIAL_CLUSTER_STATE=new", "ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster", "ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:{client}", "ETCD_DISCOVERY=",
            "ETCD_DISCOVERY_FALLBACK=proxy", "ETCD_DISCOVERY_PROXY=", "ETCD_DISCOVERY_SRV=", "ETCD_PROXY=off", "ETCD_PROXY_FAILURE_WAIT=5000", "ETCD_CERT_FILE=", "ETCD_AUTO_TLS="),
    };

    /// <summary>etcd's sample file, which lists every key, most without a value.</summary>
    private static ConfigurationCase Sample => new("etcd.conf.yml.sample")
    {
        Arguments = ["--config-file=etcd.yml"],
        File = SampleOf("default"),
    };

    private static ConfigurationCase SampleFilledIn => new("etcd.conf.yml.sample, filled in")
    {
        Environment = Variables("ETCD_CONFIG_FILE=etcd.yml", "ETCD_NAME=ignored"),
        File = SampleOf("db1"),
    };

    private static ConfigurationCase KubeadmPod => new("kubeadm static pod")
    {
        Arguments = [.. PodArguments, "--experimental-initial-corrupt-check=true", "--experimental-watch-progress-notify-interval=5s", "--snapshot-count=10000"],
    };

    /// <summary>The flags that kubeadm sets for every etcd release.</summary>
    internal static string[] PodArguments =>
    [
        "--advertise-client-urls=https://127.0.0.1:{client}", "--cert-file={pki}/server.pem", "--client-cert-auth=true", "--data-dir={dir}/var/lib/etcd",
        "--initial-advertise-peer-urls=https://127.0.0.1:{peer}", "--initial-cluster=node-1=https://127.0.0.1:{peer}", "--key-file={pki}/server.key",
        "--listen-client-urls=https://127.0.0.1:{client},https://[::1]:{client}", "--listen-metrics-urls=http://127.0.0.1:{metrics}",
        "--listen-peer-urls=https://127.0.0.1:{peer}", "--name=node-1", "--peer-cert-file={pki}/server.pem", "--peer-client-cert-auth=true", "--peer-key-file={pki}/server.key",
        "--peer-trusted-ca-file={pki}/ca.pem", "--trusted-ca-file={pki}/ca.pem",
    ];

    private static ConfigurationCase Kubespray => new("kubespray, etcd.env")
    {
        Environment = Variables(
            "ETCD_DATA_DIR={dir}/var/lib/etcd", "ETCD_ADVERTISE_CLIENT_URLS=https://127.0.0.1:{client}", "ETCD_INITIAL_ADVERTISE_PEER_URLS=https://127.0.0.1:{peer}",
            "ETCD_INITIAL_CLUSTER_STATE=new", "ETCD_METRICS=basic", "ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:{client}", "ETCD_ELECTION_TIMEOUT=5000",
            "ETCD_HEARTBEAT_INTERVAL=250", "ETCD_INITIAL_CLUSTER_TOKEN=k8s_etcd", "ETCD_LISTEN_PEER_URLS=https://127.0.0.1:{peer}", "ETCD_NAME=etcd1", "ETCD_PROXY=off",
            "ETCD_INITIAL_CLUSTER=etcd1=https://127.0.0.1:{peer},etcd2=https://127.0.0.1:{other}", "ETCD_AUTO_COMPACTION_RETENTION=8", "ETCD_TRUSTED_CA_FILE={pki}/ca.pem",
            "ETCD_CERT_FILE={pki}/server.pem", "ETCD_KEY_FILE={pki}/server.key", "ETCD_CLIENT_CERT_AUTH=true", "ETCD_PEER_TRUSTED_CA_FILE={pki}/ca.pem",
            "ETCD_PEER_CERT_FILE={pki}/server.pem", "ETCD_PEER_KEY_FILE={pki}/server.key", "ETCD_PEER_CLIENT_CERT_AUTH=True"),
    };

    private static ConfigurationCase Pigsty => new("Pigsty")
    {
        Arguments = ["--config-file", "{dir}/etcd.yml"],
        File = PigstyFile,
    };

    private static ConfigurationCase PigstyWithLog => new("Pigsty, with a log file")
    {
        Arguments = ["--config-file", "{dir}/etcd.yml"],
        File = PigstyFile + """

            quota-backend-bytes: 17179869184
            logger: zap
            log-level: info
            log-format: json
            log-outputs:
              - "{dir}/etcd.log"
            enable-log-rotation: true
            log-rotation-config-json: '{"maxsize": 100, "maxage": 14, "maxbackups": 0, "localtime": true, "compress": true}'
            """,
    };

    private static ConfigurationCase Chart => new("chart, as a StatefulSet")
    {
        Environment = Variables(
            "BITNAMI_DEBUG=false", "MY_POD_IP=127.0.0.1", "MY_POD_NAME=etcd-0", "ETCDCTL_API=3", "ETCD_ON_K8S=yes", "ETCD_START_FROM_SNAPSHOT=no", "ETCD_DISASTER_RECOVERY=no",
            "ETCD_NAME=etcd-0", "ETCD_DATA_DIR={dir}/data", "ETCD_LOG_LEVEL=info", "ALLOW_NONE_AUTHENTICATION=yes", "ETCD_ADVERTISE_CLIENT_URLS=http://localhost:{client}",
            "ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:{client}", "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://localhost:{peer}", "ETCD_LISTEN_PEER_URLS=http://127.0.0.1:{peer}",
            "ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster-k8s", "ETCD_INITIAL_CLUSTER_STATE=new", "ETCD_INITIAL_CLUSTER=etcd-0=http://localhost:{peer},etcd-1=http://localhost:{other},"),
    };

    private static ConfigurationCase ChartWithAccount => Chart with
    {
        Name = "chart, with a root account",
        Environment = new Dictionary<string, string>(Chart.Environment) { ["ETCD_ROOT_PASSWORD"] = "secret", ["ETCD_AUTO_COMPACTION_MODE"] = "revision", ["ETCD_AUTO_COMPACTION_RETENTION"] = "1000" },
    };

    private static ConfigurationCase PatroniCompose => new("compose file of a Patroni quick start")
    {
        Arguments =
        [
            "--name", "node1", "--data-dir", "{dir}/etcd-data", "--listen-client-urls", "http://127.0.0.1:{client}", "--advertise-client-urls", "http://localhost:{client}",
            "--listen-peer-urls", "http://127.0.0.1:{peer}", "--initial-advertise-peer-urls", "http://localhost:{peer}", "--initial-cluster", "node1=http://localhost:{peer}",
            "--initial-cluster-state", "new", "--enable-v2=true",
        ],
    };

    private static ConfigurationCase PatroniGuide => new("defaults file of a guide for Patroni")
    {
        Environment = Variables(
            "ETCD_NAME=pg1", "ETCD_DATA_DIR={dir}/etcd", "ETCD_INITIAL_CLUSTER=pg1=http://127.0.0.1:{peer}", "ETCD_INITIAL_CLUSTER_STATE=new", "ETCD_INITIAL_CLUSTER_TOKEN=cluster1",
            "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:{peer}", "ETCD_LISTEN_PEER_URLS=http://127.0.0.1:{peer}",
            "ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:{client},http://[::1]:{client}", "ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:{client}", "ETCD_ENABLE_V2=true"),
    };

    private static ConfigurationCase Container => new("docker run")
    {
        Environment = Variables("ETCDCTL_API=3", "ETCD_QUOTA_BACKEND_BYTES=8589934592", "ETCD_AUTO_COMPACTION_RETENTION=1"),
        Arguments =
        [
            "--name", "s1", "--data-dir", "{dir}/etcd-data", "--listen-client-urls", "http://127.0.0.1:{client}", "--advertise-client-urls", "http://127.0.0.1:{client}",
            "--listen-peer-urls", "http://127.0.0.1:{peer}", "--initial-advertise-peer-urls", "http://127.0.0.1:{peer}", "--initial-cluster", "s1=http://127.0.0.1:{peer}",
            "--initial-cluster-token", "tkn", "--initial-cluster-state", "new", "--log-level", "info", "--logger", "zap", "--log-outputs", "stderr",
        ],
    };

    private const string PigstyFile = """
        name: etcd-1
        data-dir: {dir}/data/etcd
        initial-cluster-token: "etcd"
        initial-cluster-state: "new"
        initial-cluster: "etcd-1=https://127.0.0.1:{peer}"
        initial-advertise-peer-urls: "https://127.0.0.1:{peer}"
        listen-peer-urls: "https://127.0.0.1:{peer}"
        listen-client-urls: "https://127.0.0.1:{client},https://[::1]:{client}"
        advertise-client-urls: "https://127.0.0.1:{client}"
        election-timeout: 1000
        heartbeat-interval: 100
        auto-compaction-mode: periodic
        auto-compaction-retention: "24h"
        client-transport-security:
          cert-file: "{pki}/server.pem"
          key-file:  "{pki}/server.key"
          trusted-ca-file: "{pki}/ca.pem"
        peer-transport-security:
          cert-file: "{pki}/server.pem"
          key-file:  "{pki}/server.key"
          trusted-ca-file: "{pki}/ca.pem"
        """;

    private static string SampleOf(string name) => $$"""
        name: '{{name}}'
        data-dir:
        wal-dir:
        snapshot-count: 10000
        heartbeat-interval: 100
        election-timeout: 1000
        quota-backend-bytes: 0
        listen-peer-urls: http://localhost:{peer}
        listen-client-urls: http://localhost:{client}
        max-snapshots: 5
        max-wals: 5
        cors:
        initial-advertise-peer-urls: http://127.0.0.1:{peer}
        advertise-client-urls: http://localhost:{client}
        discovery:
        discovery-fallback: 'proxy'
        discovery-proxy:
        discovery-srv:
        initial-cluster: {{name}}=http://127.0.0.1:{peer}
        initial-cluster-token: 'etcd-cluster'
        initial-cluster-state: 'new'
        strict-reconfig-check: false
        enable-v2: true
        enable-pprof: true
        proxy: 'off'
        proxy-failure-wait: 5000
        proxy-refresh-interval: 30000
        proxy-dial-timeout: 1000
        proxy-write-timeout: 5000
        proxy-read-timeout: 0
        client-transport-security:
          cert-file:
          key-file:
          client-cert-auth: false
          trusted-ca-file:
          auto-tls: false
        peer-transport-security:
          cert-file:
          key-file:
          client-cert-auth: false
          trusted-ca-file:
          auto-tls: false
          allowed-cn:
          allowed-hostname:
        self-signed-cert-validity: 1
        log-level: debug
        logger: zap
        log-outputs: [stderr]
        force-new-cluster: false
        auto-compaction-mode: periodic
        auto-compaction-retention: "1"
        """;

    private static Dictionary<string, string> Variables(params string[] lines) =>
        lines.Select(static line => line.Split('=', 2)).ToDictionary(static pair => pair[0], static pair => pair[1]);
}
