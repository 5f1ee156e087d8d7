using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Hosting.Tls;

/// <summary>
/// The policy for chains that do not decide trust: this member's own, and the one that SslStream always builds before
/// it calls the validation callback.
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
