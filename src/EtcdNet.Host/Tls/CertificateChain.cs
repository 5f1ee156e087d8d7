using System.Security.Cryptography.X509Certificates;
using EtcdNet.Host.Tls.Validation;

namespace EtcdNet.Host.Tls;

/// <summary>Connects <see cref="ChainValidator"/> to the certificate validation callback of SslStream.</summary>
internal static class CertificateChain
{
    /// <summary>Purpose of a certificate that a client shows.</summary>
    public const string ClientPurpose = "1.3.6.1.5.5.7.3.2";

    /// <summary>Purpose of a certificate that a server shows.</summary>
    public const string ServerPurpose = "1.3.6.1.5.5.7.3.1";

    /// <summary>The certificates that the remote side sent, from the chain that the callback receives.</summary>
    public static X509Certificate2Collection Sent(X509Chain? chain) => chain?.ChainPolicy.ExtraStore ?? [];

    /// <summary>Null when the certificate is accepted.</summary>
    /// <param name="certificate">Of the caller, or of the server that was called.</param>
    /// <param name="sent">Others that came with it.</param>
    /// <param name="trusted">The only authorities that count; null: those of the system.</param>
    /// <param name="purpose">What the certificate must be good for.</param>
    public static Refusal? Judge(
        X509Certificate2 certificate, X509Certificate2Collection sent, TrustedAuthorities? trusted, string purpose)
    {
        CertificatePool anchors = (trusted ?? TrustedAuthorities.OfSystem).Pool;
        return ChainValidator.Validate(certificate, sent, anchors, purpose, DateTime.UtcNow) is { } error
            ? new Refusal(error.Reason, error.Certificate)
            : null;
    }
}
