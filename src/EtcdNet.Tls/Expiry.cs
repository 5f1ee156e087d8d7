using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Tls;

/// <summary>When one certificate or CRL of a file expires.</summary>
/// <param name="Kind">
/// <c>certificate</c> for the member's own, <c>chain</c> for the others in its file, <c>ca</c> or <c>crl</c>.
/// </param>
/// <param name="Position">Its place among the certificates or CRLs of the file, from 1.</param>
/// <param name="Subject">The subject of a certificate, or the issuer of a CRL.</param>
/// <param name="Serial">The serial number in hex; empty for a CRL.</param>
/// <param name="Time">notAfter of a certificate, or nextUpdate of a CRL.</param>
internal sealed record Expiry(string Kind, int Position, string Subject, string Serial, DateTimeOffset Time)
{
    /// <summary>The <see cref="Kind"/> of the member's own certificate.</summary>
    public const string OwnKind = "certificate";

    /// <summary>The <see cref="Kind"/> of a CRL.</summary>
    public const string CrlKind = "crl";

    /// <summary>How long before the expiry warnings begin.</summary>
    public static readonly TimeSpan Notice = TimeSpan.FromDays(30);

    /// <summary>Describes the certificate at a zero-based index of a trusted CA file.</summary>
    public static Expiry OfCa(X509Certificate2 certificate, int index) => Of("ca", index, certificate);

    /// <summary>Describes the certificate at a zero-based index of a file.</summary>
    public static Expiry Of(string kind, int index, X509Certificate2 certificate) => new(
        kind, index + 1, Refusal.Short(certificate.Subject), Refusal.Short(certificate.SerialNumber.ToLowerInvariant()),
        certificate.NotAfter.ToUniversalTime());
}
