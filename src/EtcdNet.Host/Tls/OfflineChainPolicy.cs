using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Host.Tls;

/// <summary>The chain policy for examining this member's own certificates.</summary>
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
