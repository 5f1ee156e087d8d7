namespace EtcdNet.Conformance.Configuration;

/// <summary>Lists the settings that EtcdNet intentionally interprets differently from etcd.</summary>
internal static class KnownDifferences
{
    private const string Client = "http://127.0.0.1:{client}";
    private const string Peer = "http://127.0.0.1:{peer}";

    /// <summary>All known differences. Remove an entry when its examples no longer show it.</summary>
    public static IReadOnlyList<KnownDifference> All { get; } =
    [
        new(
            "Two kinds of data must not meet: the default directory has another name.",
            static one => one.Setting == "data-dir" && one.EtcdNet == one.Etcd + "net",
            UrlCases.Member("default directory")),
        new(
            "The default of etcd 3.6 is followed.",
            static one => one is { Setting: "snapshot-count", Etcd: "100000", EtcdNet: "10000" },
            UrlCases.Member("default number of entries")),
        new(
            "0 stands for the default; etcd finds that out after it told the settings.",
            static one => one is { Setting: "snapshot-count", Etcd: "0", EtcdNet: "10000" },
            UrlCases.Member("no number of entries", more: ["--snapshot-count=0"])),
        new(
            "Flags for logs and the v2 store of older releases are warned of, not refused.",
            static one => Refuses(one, "--logger=capnslog is removed in v3.5") || Refuses(one, "--enable-v2 and --v2-deprecation=write-only are mutually exclusive"),
            UrlCases.Member("old logger", more: ["--logger=capnslog"]), UrlCases.Member("v2 store that is left", more: ["--enable-v2", "--v2-deprecation=write-only"])),
        new(
            "Flags of etcd 3.6 are known.",
            static one => Refuses(one, "flag provided but not defined: -feature-gates"),
            new ConfigurationCase("kubeadm static pod for etcd 3.6")
            {
                Arguments = [.. InstallerShapes.PodArguments, "--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s"],
            }),
        new(
            "Web pages are rejected unless they are allowed; etcd allows all by default.",
            static one => one is { Setting: "cors" or "host-whitelist", Etcd: "*", EtcdNet: "" },
            UrlCases.Member("default origins and host names")),
        new(
            "Browsers send an origin without the default port; etcd does not take such a one.",
            static one => Refuses(one, ".example") && Refuses(one, "URL address does not have the form"),
            UrlCases.Member("origin without a port", more: ["--cors=https://a.example"])),
        new(
            "An empty list of cipher suites is none; etcd looks for one without a name.",
            static one => Refuses(one, "unexpected TLS cipher suite \\\"\\\"") || Refuses(one, "cipher suites cannot be configured when only TLS1.3 is enabled"),
            UrlCases.Member("no cipher suites", more: ["--cipher-suites="]), UrlCases.Member("no cipher suites for TLS 1.3", more: ["--cipher-suites=", "--tls-min-version=TLS1.3"])),
        new(
            "Without a mode in the file etcd ignores a retention; here the documented default holds.",
            static one => one is { Setting: "auto-compaction-mode", Etcd: "none", EtcdNet: "periodic" } or { Setting: "auto-compaction-retention", Etcd: "none" },
            new ConfigurationCase("retention in a file")
            {
                Arguments = ["--config-file=etcd.yml"],
                File = $"""
                    name: n1
                    listen-client-urls: {Client}
                    advertise-client-urls: {Client}
                    listen-peer-urls: {Peer}
                    initial-advertise-peer-urls: {Peer}
                    initial-cluster: n1={Peer}
                    auto-compaction-retention: "1"
                    """,
            }),
        new(
            "What would have no effect in a URL is refused: a user, a query. So is an empty port: nobody would find a random one.",
            static one => IsRefused(one, "URL must not contain a") || IsRefused(one, "invalid port \":\" after host"),
            UrlCases.Member("query", listenClient: $"{Client}?x"), UrlCases.Member("user", advertiseClient: "http://user@127.0.0.1:{client}"),
            UrlCases.Member("empty port", listenPeer: "http://127.0.0.1:")),
        new(
            "Certificates cannot be required without TLS; etcd starts and admits every client.",
            static one => IsRefused(one, "asks for certificates"),
            UrlCases.Member("certificates without TLS", more: ["--client-cert-auth"])),
        new(
            "Blanks may follow the commas of --initial-cluster; for etcd they belong to the next name.",
            static one => Refuses(one, "couldn't find local name \\\"n1\\\""),
            UrlCases.Member("blank before a name", cluster: $"n2=http://127.0.0.1:{{other}}, n1={Peer}")),
        new(
            "A socket may be advertised by its path; etcd wants the form host:port.",
            static one => Refuses(one, "(missing port in address)"),
            UrlCases.Member("clients are told a path", advertiseClient: "unix://{dir}/sock"),
            UrlCases.Member("members are told a path", advertisePeer: "unix://{dir}/sock", cluster: "n1=unix://{dir}/sock")),
        new(
            "Members are served at the path of a socket, and in secret when it says unixs; etcd drops the path, listens at a random name, and never encrypts.",
            static one => one.Setting == "listeners" && one.Etcd.Contains('@', StringComparison.Ordinal)
                || IsRefused(one, "/missing/sock") || IsRefused(one, "KeyFile and CertFile are not presented"),
            UrlCases.Member("members at a path", listenPeer: "unix://{dir}/sock"), UrlCases.Member("members at a path that cannot be", listenPeer: "unix://{dir}/missing/sock"),
            UrlCases.Member("members at unixs", listenPeer: "unixs://{dir}/sock")),
    ];

    private static bool Refuses(Difference one, string why) =>
        one is { Setting: Difference.Start, EtcdNet: Difference.Starts } && one.Etcd.Contains(why, StringComparison.Ordinal);

    private static bool IsRefused(Difference one, string why) =>
        one is { Setting: Difference.Start, Etcd: Difference.Starts } && one.EtcdNet.Contains(why, StringComparison.Ordinal);
}
