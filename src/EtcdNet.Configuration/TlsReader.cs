using System.Security.Authentication;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Configuration;

/// <summary>Reads the TLS settings of clients and members.</summary>
internal static class TlsReader
{
    /// <summary>
    /// Reads the settings that correspond to <c>client-transport-security</c> in a configuration file.
    /// </summary>
    public static TlsOptions Client(FlagValues values) => new()
    {
        CertFile = values.Text("cert-file"),
        KeyFile = values.Text("key-file"),
        ClientCertFile = values.Text("client-cert-file"),
        ClientKeyFile = values.Text("client-key-file"),
        TrustedCaFile = values.Text("trusted-ca-file"),
        CrlFile = values.Text("client-crl-file"),
        ClientCertAuth = values.Bool("client-cert-auth"),
        AllowedCommonNames = values.List("etcdnet-client-cert-allowed-cn"),
        AllowedHostNames = values.List("client-cert-allowed-hostname"),
        SkipClientSanVerification = values.Bool("etcdnet-metrics-skip-client-san-verification"),
        Auto = values.Bool("auto-tls"),
    };

    /// <summary>Reads the settings that correspond to <c>peer-transport-security</c> in a configuration file.</summary>
    public static TlsOptions Peer(FlagValues values) => new()
    {
        CertFile = values.Text("peer-cert-file"),
        KeyFile = values.Text("peer-key-file"),
        ClientCertFile = values.Text("peer-client-cert-file"),
        ClientKeyFile = values.Text("peer-client-key-file"),
        TrustedCaFile = values.Text("peer-trusted-ca-file"),
        CrlFile = values.Text("peer-crl-file"),
        ClientCertAuth = values.Bool("peer-client-cert-auth"),
        AllowedCommonNames = values.List("peer-cert-allowed-cn"),
        AllowedHostNames = values.List("peer-cert-allowed-hostname"),
        SkipClientSanVerification = values.Bool("peer-skip-client-san-verification"),
        Auto = values.Bool("peer-auto-tls"),
    };

    /// <summary>Returns the enabled TLS versions. Versions before 1.2 are not supported.</summary>
    /// <exception cref="ConfigurationException">A version is unknown, or the range is empty.</exception>
    public static SslProtocols Versions(FlagValues values)
    {
        (string min, string max) = (values.Text("tls-min-version"), values.Text("tls-max-version"));
        (SslProtocols lowest, SslProtocols highest) = (Version(min, SslProtocols.Tls12), Version(max, SslProtocols.Tls13));
        if (lowest > highest)
            throw new ConfigurationException($"min version ({min}) is greater than max version ({max})");
        return lowest | highest;
    }

    private static SslProtocols Version(string text, SslProtocols unset) => text switch
    {
        "" => unset,
        "TLS1.2" => SslProtocols.Tls12,
        "TLS1.3" => SslProtocols.Tls13,
        _ => throw new ConfigurationException($"unexpected TLS version \"{text}\" (must be one of: TLS1.2, TLS1.3)"),
    };
}
