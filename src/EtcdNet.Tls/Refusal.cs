using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Tls;

/// <summary>
/// The reason why a TLS connection was rejected. It copies the certificate's details, because the certificate is
/// disposed after the handshake. All strings are truncated, because the remote side controls them.
/// </summary>
internal sealed class Refusal
{
    private const int NamesMax = 16;
    private const int TextMax = 256;

    /// <param name="reason">The message, in the wording of Go and etcd that operators search for.</param>
    /// <param name="certificate">The certificate at fault, which may be a CA; null if none was presented.</param>
    public Refusal(string reason, X509Certificate2? certificate)
    {
        Reason = Short(reason);
        if (certificate is null)
            return;
        HasCertificate = true;
        (Subject, Issuer, Serial) = (Short(certificate.Subject), Short(certificate.Issuer), Short(certificate.SerialNumber));
        try
        {
            Addresses = [.. CertificateNames.Addresses(certificate).Take(NamesMax).Select(static address => address.ToString())];
            Hosts = [.. CertificateNames.Hosts(certificate).Take(NamesMax).Select(Short)];
        }
        catch (CryptographicException)
        {
            // The SANs are malformed.
        }
    }

    public string Reason { get; }

    public bool HasCertificate { get; }

    public string Subject { get; } = "";

    public string Issuer { get; } = "";

    public string Serial { get; } = "";

    public string[] Addresses { get; } = [];

    public string[] Hosts { get; } = [];

    /// <summary>Returns the reason with the certificate's subject and serial number.</summary>
    public override string ToString() => HasCertificate ? $"{Reason} ({Subject}, serial {Serial})" : Reason;

    /// <summary>Truncates a string for use in a log line.</summary>
    public static string Short(string text) => text.Length <= TextMax ? text : $"{text[..TextMax]}…";
}
