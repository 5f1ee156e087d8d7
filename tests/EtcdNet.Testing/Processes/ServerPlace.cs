namespace EtcdNet.Testing.Processes;

/// <summary>A server's name, addresses and launch settings.</summary>
/// <param name="Name">The value of --name.</param>
/// <param name="Endpoint">host:port for clients.</param>
/// <param name="PeerUrl">URL for other members.</param>
public sealed record ServerPlace(string Name, string Endpoint, string PeerUrl)
{
    /// <summary>The value of --initial-cluster. Defaults to this member only; an empty string omits the flag.</summary>
    public string InitialCluster { get; init; } = $"{Name}={PeerUrl}";

    /// <summary>
    /// A command prefix, such as <c>ip netns exec NAME</c>. It must exec the server, so that the process ID stays the
    /// same.
    /// </summary>
    public IReadOnlyList<string> Launcher { get; init; } = [];

    /// <summary>The scheme of the client URL.</summary>
    public string ClientScheme { get; init; } = "http";

    /// <summary>Additional environment variables.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();

    /// <summary>Returns this place with https in its peer URL and in all URLs of its initial cluster.</summary>
    public ServerPlace WithPeerTls() => this with
    {
        PeerUrl = PeerUrl.Replace("http:", "https:"),
        InitialCluster = InitialCluster.Replace("http:", "https:"),
    };

    /// <summary>Returns this place for a server that may use only one processor.</summary>
    public ServerPlace OnOneProcessor()
    {
        string allowed = File.ReadLines("/proc/self/status")
            .First(static line => line.StartsWith("Cpus_allowed_list:", StringComparison.Ordinal));
        return this with { Launcher = ["taskset", "-c", allowed.Split(':', ',', '-')[1].Trim(), .. Launcher] };
    }

    /// <summary>Creates a place with free ports on 127.0.0.1.</summary>
    public static ServerPlace OnLoopback(string name)
    {
        var ports = FreePorts.Take(2);
        return new ServerPlace(name, $"127.0.0.1:{ports[0]}", $"http://127.0.0.1:{ports[1]}");
    }
}
