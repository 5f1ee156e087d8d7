using System.Security.Cryptography.X509Certificates;
using EtcdNet.Runtime;
using EtcdNet.Tls.Validation;

namespace EtcdNet.Tls;

/// <summary>Connects <see cref="ChainValidator"/> to the certificate validation callback of SslStream.</summary>
internal static class CertificateChain
{
    /// <summary>The OID of the extended key usage for client authentication.</summary>
    public const string ClientPurpose = "1.3.6.1.5.5.7.3.2";

    /// <summary>The OID of the extended key usage for server authentication.</summary>
    public const string ServerPurpose = "1.3.6.1.5.5.7.3.1";

    /// <summary>The certificates that the remote side sent, from the chain that the callback receives.</summary>
    public static X509Certificate2Collection Sent(X509Chain? chain) => chain?.ChainPolicy.ExtraStore ?? [];

    /// <summary>Validates a certificate chain. Returns null if it is accepted.</summary>
    /// <param name="certificate">The certificate of the remote side.</param>
    /// <param name="sent">The other certificates that the remote side sent.</param>
    /// <param name="trusted">The trusted CAs, or null for the system's.</param>
    /// <param name="purpose">The OID of the required extended key usage.</param>
    /// <param name="at">The time of the validation in UTC; by default, now.</param>
    public static Refusal? Judge(
        X509Certificate2 certificate, X509Certificate2Collection sent, TrustStore? trusted, string purpose,
        DateTime? at = null)
    {
        ILookup<string, ParsedCertificate> anchors = (trusted ?? TrustStore.OfSystem).Pool;
        DateTime time = at ?? WallClock.Now().UtcDateTime;
        return ChainValidator.Validate(certificate, sent, anchors, purpose, time) is { } error
            ? new Refusal(error.Reason, error.Certificate)
            : null;
    }
}
