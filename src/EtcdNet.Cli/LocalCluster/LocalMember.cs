namespace EtcdNet.Cli.LocalCluster;

/// <summary>A member of a local cluster. Its name is also the name of its data directory.</summary>
internal sealed record LocalMember(string Name, int ClientPort, int PeerPort, bool IsReplica = false)
{
    /// <summary>The file with the token with which replicas join.</summary>
    public const string TokenFile = "join-token";

    public string ClientUrl => $"http://127.0.0.1:{ClientPort}";

    public string PeerUrl => $"http://127.0.0.1:{PeerPort}";

    /// <summary>Name of its log file.</summary>
    public string LogFile => Name + ".log";

    /// <summary>Returns the member's command line. Paths are relative to the cluster's directory.</summary>
    public string[] Flags(IEnumerable<LocalMember> cluster) =>
    [
        "--name", Name, "--data-dir", Name, "--log-outputs", LogFile,
        "--listen-client-urls", ClientUrl, "--advertise-client-urls", ClientUrl,
        "--listen-peer-urls", PeerUrl, "--initial-advertise-peer-urls", PeerUrl,
        "--initial-cluster-token", "local-cluster", .. ClusterFlags([.. cluster]),
    ];

    // A replica cannot be among the first members, so a cluster with replicas forms by joining.
    private string[] ClusterFlags(LocalMember[] cluster) => cluster.Count(static m => m.IsReplica) is > 0 and var count
        ?
        [
            "--etcdnet-join", string.Join(',', cluster.Where(static m => !m.IsReplica).Select(static m => m.PeerUrl)),
            "--etcdnet-join-token-file", TokenFile, "--max-learners", $"{count + 1}",
            "--etcdnet-role", IsReplica ? "replica" : "member",
        ]
        : ["--initial-cluster", string.Join(',', cluster.Select(static member => $"{member.Name}={member.PeerUrl}"))];
}
