namespace EtcdNet.Conformance.Configuration;

/// <summary>Cases for each form of URL, and for settings whose effect is visible only in a running server.</summary>
internal static class UrlCases
{
    private const string Client = "http://127.0.0.1:{client}";
    private const string Peer = "http://127.0.0.1:{peer}";

    public static IEnumerable<ConfigurationCase> All =>
    [
        .. ListenUrls.Select(static url => Member($"clients at {url}", listenClient: url)),
        .. ListenUrls.Where(static url => !url.Contains("{dir}", StringComparison.Ordinal)).Select(static url => url.Replace("{client}", "{peer}", StringComparison.Ordinal)).Select(static url => Member($"members at {url}", listenPeer: url)),
        .. AdvertisedUrls.Select(static url => Member($"clients are told {url}", advertiseClient: url) with { Runs = false }),
        .. AdvertisedUrls.Select(static url => Member($"members are told {url}", advertisePeer: url, cluster: $"n1={url}") with { Runs = false }),
        .. Clusters.Select(static pair => Member($"{pair.Cluster} and {pair.Advertised}", advertisePeer: pair.Advertised, cluster: pair.Cluster) with { Runs = false }),
        Member("metrics at a name in capitals", more: ["--listen-metrics-urls=http://LOCALHOST:{metrics}"]),
        Member("HTTP for clients apart", more: ["--listen-client-http-urls=HTTP://127.0.0.1:{metrics}"]),
        Member("data directory in a file", more: ["--data-dir=output/data"]),
        Member("log in a directory of its own", more: ["--wal-dir={dir}/wal"]),
    ];

    /// <summary>
    /// Creates a case for a single member on loopback whose initial cluster matches its advertised URL.
    /// </summary>
    public static ConfigurationCase Member(
        string name, string listenClient = Client, string listenPeer = Peer, string advertiseClient = Client, string advertisePeer = Peer, string cluster = $"n1={Peer}",
        params string[] more) => new(name)
        {
            Arguments =
            [
                "--name=n1", $"--listen-client-urls={listenClient}", $"--listen-peer-urls={listenPeer}", $"--advertise-client-urls={advertiseClient}",
                $"--initial-advertise-peer-urls={advertisePeer}", $"--initial-cluster={cluster}", .. more,
            ],
        };

    private static string[] ListenUrls =>
    [
        "HTTP://127.0.0.1:{client}", "http://LOCALHOST:{client}", "http://localhost:{client}", "http://[::1]:{client}", "http://::1:{client}", "http://[127.0.0.1]:{client}",
        "http://127.1:{client}", "http://127.0.0.1:{client}/", "http://127.0.0.1:{client}/x", "http://127.0.0.1", "127.0.0.1:{client}",
        "http://127.0.0.1:99999", "http://:{client}", "http://127.0.0.1:{client},http://127.0.0.1:{client}", "http://127.0.0.1:{client},http://localhost:{client}",
        "http://127.0.0.1:{client}, http://127.0.0.1:{other}", "http://127.0.0.1:{client},", "https://127.0.0.1:{client}", "ftp://127.0.0.1:{client}",
        "unix://sock", "unix://localhost:{client}", "unix://{dir}/sock", "UNIX://{dir}/sock", "unix:{dir}/sock", "unix://{dir}/a%20b", "unix://{dir}/missing/sock", "unixs://{dir}/sock",
    ];

    private static string[] AdvertisedUrls =>
    [
        "HTTP://127.0.0.1:{other}", "http://LocalHost:{other}", "http://[::1]:{other}", "http://127.0.0.1:0{other}", "http://127.0.0.01:{other}", "http://127.0.0.1:{other}/",
        "http://:{other}", "http://127.0.0.1", "unix://localhost:{other}",
    ];

    private static (string Cluster, string Advertised)[] Clusters =>
    [
        ("n1=http://localhost:{peer}", Peer), ("n1=http://LocalHost:{peer}", Peer), (Named(Peer), "http://LocalHost:{peer}"), ("n1=http://LOCALHOST:{peer}", "http://LocalHost:{peer}"),
        ("n1=http://LocalHost:{other}", Peer), ("n1=https://LocalHost:{peer}", Peer), ("n1=http://[0:0:0:0:0:0:0:1]:{peer}", "http://[::1]:{peer}"),
        ($"{Named(Peer)},{Named(Peer)}", Peer), ($"{Named(Peer)},n2={Peer}", Peer), ($"{Named(Peer)},n2=http://127.0.0.1:{{other}}", Peer),
        ($",{Named(Peer)},", Peer), ($"{Named(Peer)},n2", Peer), ($"{Named(Peer)},n2=", Peer), ($"n2={Peer}", Peer),
        ($"{Named(Peer)},n1=http://localhost:{{other}}", $"http://localhost:{{other}},{Peer}"), ("", Peer),
    ];

    private static string Named(string url) => $"n1={url}";
}
