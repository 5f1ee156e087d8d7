using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Tls.Validation;

namespace EtcdNet.Tls;

/// <summary>Reads and matches the subject names of a certificate.</summary>
internal static class CertificateNames
{
    /// <summary>
    /// Returns the common name, or the last of several as in Go. Empty if it is missing or malformed.
    /// </summary>
    public static string CommonName(X509Certificate2 certificate)
    {
        try
        {
            return DistinguishedName.ReadCommonName(certificate.SubjectName);
        }
        catch (AsnContentException)
        {
            return "";
        }
    }

    /// <summary>Returns the DNS SANs.</summary>
    public static string[] Hosts(X509Certificate2 certificate) => [.. Alternatives(certificate).DnsNames];

    /// <summary>Returns the IP SANs. As in Go, an IPv4-mapped IPv6 address equals its IPv4 address.</summary>
    public static IPAddress[] Addresses(X509Certificate2 certificate) =>
        [.. Alternatives(certificate).Addresses.Select(static bytes => HostName.Normalize(new IPAddress(bytes)))];

    /// <summary>Whether the certificate is valid for a host name or address. The common name is ignored.</summary>
    public static bool Covers(X509Certificate2 certificate, string host) => HostName.ParseAddress(host) is { } address
        ? Addresses(certificate).Contains(address)
        : Hosts(certificate).Any(pattern => DnsName.Matches(pattern, host));

    /// <summary>Explains why the certificate is not valid for the host, and names the usual mistakes.</summary>
    public static string DescribeMismatch(X509Certificate2 certificate, string host)
    {
        string[] hosts = Hosts(certificate);
        IPAddress[] addresses = Addresses(certificate);
        if (HostName.ParseAddress(host) is { } address)
        {
            if (hosts.Any(name => address.Equals(HostName.ParseAddress(name))))
                return $"x509: certificate has {host} as a DNS SAN, but an address must be an IP SAN";
            return addresses.Length == 0
                ? $"x509: cannot validate certificate for {host} because it doesn't contain any IP SANs"
                : $"x509: certificate is valid for {string.Join(", ", addresses.AsEnumerable())}, not {host}";
        }
        if (hosts.Length > 0)
            return $"x509: certificate is valid for {string.Join(", ", hosts)}, not {host}";
        return DnsName.Matches(CommonName(certificate), host)
            ? "x509: certificate relies on legacy Common Name field, use SANs instead"
            : $"x509: certificate is not valid for any names, but wanted to match {host}";
    }

    /// <summary>The SANs; empty if the extension is malformed, in which case chain validation fails.</summary>
    private static GeneralNames Alternatives(X509Certificate2 certificate)
    {
        // Chain validation ignores the extensions of X.509 version 1 and 2 certificates, so their SANs were not checked
        // against name constraints and must not be used.
        if (certificate.Version < 3)
            return new GeneralNames();
        try
        {
            return certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault() is { } names
                ? GeneralNames.ReadAlternativeNames(names.RawData)
                : new GeneralNames();
        }
        catch (AsnContentException)
        {
            return new GeneralNames();
        }
    }
}
