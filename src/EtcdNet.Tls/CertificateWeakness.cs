using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Tls;

/// <summary>
/// Recognizes certificates that are so weak that OpenSSL will not send them at its usual security level.
/// </summary>
internal static class CertificateWeakness
{
    private const int RsaBitsMin = 2048;

    /// <summary>MD5 with RSA, SHA-1 with RSA, and SHA-1 with ECDSA.</summary>
    private static readonly string[] s_weakSignatures =
        ["1.2.840.113549.1.1.4", "1.2.840.113549.1.1.5", "1.2.840.10045.4.1"];

    /// <summary>Describes the weakness of a certificate, or returns null if it has none.</summary>
    public static string? Of(X509Certificate2 certificate)
    {
        string name = Refusal.Short(certificate.Subject);
        try
        {
            using RSA? rsa = certificate.GetRSAPublicKey();
            if (rsa?.KeySize < RsaBitsMin)
                return $"the RSA key of \"{name}\" has {rsa.KeySize} bits; use at least {RsaBitsMin}";
        }
        catch (CryptographicException)
        {
            return $"the RSA key of \"{name}\" is malformed";
        }
        return s_weakSignatures.Contains(certificate.SignatureAlgorithm.Value)
            ? $"\"{name}\" is signed with SHA-1 or MD5; use SHA-256"
            : null;
    }
}
