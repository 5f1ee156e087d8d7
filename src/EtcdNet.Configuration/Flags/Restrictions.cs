using EtcdNet.Storage.Disk;

namespace EtcdNet.Configuration.Flags;

/// <summary>Knows the flags without which a member would admit more callers, and compares their values.</summary>
internal static class Restrictions
{
    /// <summary>The flags that restrict the certificates of clients.</summary>
    public static string[] OfClients { get; } =
    [
        "client-cert-auth", "trusted-ca-file", "client-crl-file", "client-cert-allowed-hostname",
        "etcdnet-client-cert-allowed-cn",
    ];

    /// <summary>The same flags for peers, in the same order.</summary>
    public static string[] OfPeers { get; } =
    [
        "peer-client-cert-auth", "peer-trusted-ca-file", "peer-crl-file", "peer-cert-allowed-hostname",
        "peer-cert-allowed-cn",
    ];

    /// <summary>All flags that can restrict access.</summary>
    public static string[] All { get; } =
    [
        .. OfClients, .. OfPeers, "cors", "host-whitelist", "etcdnet-policy-file", "etcdnet-join-token-file",
        "enable-grpc-gateway", "etcdnet-console",
    ];

    /// <summary>Whether a value, which may be invalid for its flag, asks for a restriction.</summary>
    public static bool IsAskedBy(Flag flag, string text) => text.Length > 0 && All.Contains(flag.Name) && flag switch
    {
        { Kind: FlagKind.Bool } => !FlagCheck.IsDefault(flag, text),
        { Name: "cors" or "host-whitelist" } => FlagValues.Split(text) is [_, ..] items && !items.Contains("*"),
        { Kind: FlagKind.List } => FlagValues.Split(text).Count > 0,
        _ => true,
    };

    /// <summary>Whether the settings in use restrict at least as much as a value that asks for a restriction.</summary>
    public static bool IsEnforced(Flag flag, string text, FlagValues used) => flag switch
    {
        // A CA file requires certificates by itself.
        { Name: "client-cert-auth" } => used.Bool(flag.Name) || used.HasText("trusted-ca-file"),
        { Name: "peer-client-cert-auth" } => used.Bool(flag.Name) || used.HasText("peer-trusted-ca-file"),
        { Name: "etcdnet-console" } when !used.IsGiven(flag.Name) => !used.Bool("enable-grpc-gateway"),
        { Name: "etcdnet-join-token-file" } when !used.HasText("etcdnet-join") => true,
        { Kind: FlagKind.Bool } => !used.Bool(flag.Name),
        { Kind: FlagKind.List } => (flag.Name == "cors" || IsAskedBy(flag, used.Text(flag.Name)))
            && !used.List(flag.Name).Except(FlagValues.Split(text)).Any(),
        _ => used.HasText(flag.Name) && !$"{text}{used.Text(flag.Name)}".Contains('\0')
            && Paths.AreEqual(Resolve(text), Resolve(used.Text(flag.Name))),
    };

    private static string Resolve(string path) => Paths.Resolve(Path.GetFullPath(path));
}
