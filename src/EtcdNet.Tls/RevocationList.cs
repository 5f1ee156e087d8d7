using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Auth;
using Org.BouncyCastle.Asn1.X509;
using Org.BouncyCastle.X509;

namespace EtcdNet.Tls;

/// <summary>
/// The serial numbers of revoked certificates. As in etcd, the issuer is not compared: a listed number is rejected for
/// every CA. The CRL's signature is not verified; it is trusted like the other configuration files.
/// </summary>
internal sealed class RevocationList
{
    private readonly HashSet<string> _serials = [];
    private readonly List<Expiry> _expiries = [];
    private readonly List<(string Issuer, DateTimeOffset Time)> _issues = [];

    private RevocationList()
    {
    }

    /// <summary>nextUpdate of each list in the file that has one. It is reported, but not enforced.</summary>
    public IReadOnlyList<Expiry> Expiries => _expiries;

    /// <summary>The issuer and thisUpdate of each list in the file.</summary>
    public IReadOnlyList<(string Issuer, DateTimeOffset Time)> Issues => _issues;

    /// <summary>The revoked serial numbers in upper-case hex.</summary>
    public IReadOnlySet<string> Serials => _serials;

    /// <summary>Reads one or more CRLs in DER or PEM format.</summary>
    /// <exception cref="TlsFileException">The file has anything but valid CRLs.</exception>
    public static RevocationList Read(string path) => PemFile.Read(path, Parse);

    /// <summary>Returns the serial number of a certificate in the format of <see cref="Serials"/>.</summary>
    public static string SerialOf(X509Certificate2 certificate) =>
        Convert.ToHexString(certificate.SerialNumberBytes.Span);

    /// <summary>Whether the serial number of the certificate is on the list.</summary>
    public bool Has(X509Certificate2 certificate) => _serials.Contains(SerialOf(certificate));

    private static RevocationList Parse(byte[] file)
    {
        IReadOnlyList<PemBlock> blocks = Pem.Blocks(file);
        if (blocks.Count > 0 && !blocks.Any(IsCrl))
            throw new FormatException("the file contains no CRL");
        Pem.RequireOnly(blocks, "CRLs", IsCrl);
        var all = new RevocationList();
        try
        {
            foreach (byte[] data in blocks.Select(static block => block.Data).DefaultIfEmpty(file))
            {
                // X509CrlParser would silently skip whatever follows a line break after a DER list.
                ReadOnlyMemory<byte> rest = data;
                do
                {
                    ReadOnlyMemory<byte> der = new AsnReader(rest, AsnEncodingRules.DER).ReadEncodedValue();
                    all.Add(new X509Crl(der.ToArray()));
                    rest = rest[der.Length..].TrimStart("\r\n"u8);
                }
                while (!rest.IsEmpty);
            }
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // BouncyCastle has no common exception type for malformed input.
            throw new FormatException($"not a valid CRL: {error.Message}");
        }
        return all;

        static bool IsCrl(PemBlock block) => block.Label == "X509 CRL";
    }

    private void Add(X509Crl list)
    {
        string issuer = new X500DistinguishedName(list.IssuerDN.GetEncoded()).Name;
        _issues.Add((issuer, list.ThisUpdate));
        if (list.NextUpdate is { } nextUpdate)
            _expiries.Add(new Expiry(Expiry.CrlKind, _issues.Count, Refusal.Short(issuer), "", nextUpdate));
        foreach (CrlEntry entry in list.CertificateList.GetRevokedCertificateEnumeration())
            _serials.Add(Convert.ToHexString(entry.UserCertificate.Value.ToByteArray()));
    }
}
