namespace EtcdNet.Cli.LocalCluster;

/// <summary>A member of a local cluster. Its name is also the name of its data directory.</summary>
internal sealed record LocalMember(string Name, int ClientPort, int PeerPort)
{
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
        "--initial-cluster", string.Join(',', cluster.Select(static member => $"{member.Name}={member.PeerUrl}")),
        "--initial-cluster-token", "local-cluster",
    ];
}
