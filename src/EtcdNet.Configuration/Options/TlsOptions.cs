namespace EtcdNet.Configuration.Options;

/// <summary>
/// The TLS settings for either clients or peers, covering listeners and outgoing connections. An empty string means
/// unset.
/// </summary>
public sealed record TlsOptions
{
    /// <summary>The certificate file, including any intermediates.</summary>
    public string CertFile { get; init; } = "";

    /// <summary>The private key file of <see cref="CertFile"/>.</summary>
    public string KeyFile { get; init; } = "";

    /// <summary>The certificate file for outgoing connections; empty to use <see cref="CertFile"/>.</summary>
    public string ClientCertFile { get; init; } = "";

    /// <summary>The private key file of <see cref="ClientCertFile"/>.</summary>
    public string ClientKeyFile { get; init; } = "";

    /// <summary>The file of trusted CAs, which replace the system's CAs; empty to use the system's CAs.</summary>
    public string TrustedCaFile { get; init; } = "";

    /// <summary>The certificate revocation list file.</summary>
    public string CrlFile { get; init; } = "";

    /// <summary>Whether incoming connections must present a certificate.</summary>
    public bool ClientCertAuth { get; init; }

    /// <summary>The allowed common names; empty to allow any.</summary>
    public IReadOnlyList<string> AllowedCommonNames { get; init; } = [];

    /// <summary>The allowed host names. A certificate must be valid for one of them; empty to allow any.</summary>
    public IReadOnlyList<string> AllowedHostNames { get; init; } = [];

    /// <summary>Whether to skip checking the remote address against the SANs of its certificate.</summary>
    public bool SkipClientSanVerification { get; init; }

    /// <summary>Whether to generate a self-signed certificate if none is given.</summary>
    public bool Auto { get; init; }

    /// <summary>True when no certificate is given.</summary>
    public bool IsEmpty => CertFile.Length == 0 && KeyFile.Length == 0;

    /// <summary>Whether client certificates are required. As in etcd, setting a trusted CA file is enough.</summary>
    public bool RequiresCertificate => ClientCertAuth || TrustedCaFile.Length > 0;
}
