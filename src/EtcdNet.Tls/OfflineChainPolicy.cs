using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Tls;

/// <summary>
/// The policy for building certificate chains whose result is not used to decide trust. These are this member's own
/// chain, and the chain that SslStream always builds before it calls the validation callback.
/// </summary>
internal static class OfflineChainPolicy
{
    /// <summary>Creates a policy that trusts nothing and downloads nothing.</summary>
    public static X509ChainPolicy Create() => new()
    {
        TrustMode = X509ChainTrustMode.CustomRootTrust,
        RevocationMode = X509RevocationMode.NoCheck,
        DisableCertificateDownloads = true,
    };
}
