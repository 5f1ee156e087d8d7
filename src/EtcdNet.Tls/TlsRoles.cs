namespace EtcdNet.Tls;

/// <summary>The ends of a TLS connection at which a certificate is used.</summary>
[Flags]
internal enum TlsRoles
{
    None = 0,

    /// <summary>On a listener.</summary>
    Server = 1,

    /// <summary>On connections to peers.</summary>
    Client = 2,
}
