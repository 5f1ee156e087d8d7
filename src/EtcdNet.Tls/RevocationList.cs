using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Auth;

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
                ReadOnlyMemory<byte> rest = data;
                do
                {
                    ReadOnlyMemory<byte> der = new AsnReader(rest, AsnEncodingRules.DER).ReadEncodedValue();
                    all.Add(der, all._issues.Count + 1);
                    rest = rest[der.Length..].TrimStart("\r\n"u8);
                }
                while (!rest.IsEmpty);
            }
        }
        catch (AsnContentException error)
        {
            throw new FormatException($"not a valid CRL: {error.Message}");
        }
        return all;

        static bool IsCrl(PemBlock block) => block.Label == "X509 CRL";
    }

    /// <summary>Parses one DER-encoded CRL (RFC 5280, section 5.1) and adds its serial numbers.</summary>
    private void Add(ReadOnlyMemory<byte> der, int position)
    {
        AsnReader list = new AsnReader(der, AsnEncodingRules.DER).ReadSequence().ReadSequence();
        if (list.PeekTag().HasSameClassAndValue(Asn1Tag.Integer))
            list.ReadIntegerBytes();
        list.ReadSequence();
        var issuer = new X500DistinguishedName(list.ReadEncodedValue().Span);
        var times = new List<ReadOnlyMemory<byte>>();
        while (list.HasData && IsTime(list.PeekTag()))
            times.Add(list.ReadEncodedValue());
        // A certificate has the same structure up to here, and would read as an empty list.
        if (times.Count == 0)
            throw new AsnContentException("it has no date of issue");
        _issues.Add((issuer.Name, TryDecodeTime(times[0]) ?? default));
        if (times is [_, var encoded] && TryDecodeTime(encoded) is { } nextUpdate)
            _expiries.Add(new Expiry(Expiry.CrlKind, position, Refusal.Short(issuer.Name), "", nextUpdate));
        if (!list.HasData || !list.PeekTag().HasSameClassAndValue(Asn1Tag.Sequence))
            return;
        AsnReader entries = list.ReadSequence();
        while (entries.HasData)
            _serials.Add(Convert.ToHexString(entries.ReadSequence().ReadIntegerBytes().Span));
    }

    /// <summary>
    /// Decodes a date of a CRL. Returns null if it is malformed, so that the CRL's revocations still apply.
    /// </summary>
    private static DateTimeOffset? TryDecodeTime(ReadOnlyMemory<byte> encoded)
    {
        var reader = new AsnReader(encoded, AsnEncodingRules.BER);
        try
        {
            return reader.PeekTag() == Asn1Tag.UtcTime ? reader.ReadUtcTime() : reader.ReadGeneralizedTime();
        }
        catch (AsnContentException)
        {
            return null;
        }
    }

    private static bool IsTime(Asn1Tag tag) => tag.HasSameClassAndValue(Asn1Tag.UtcTime) || tag.HasSameClassAndValue(Asn1Tag.GeneralizedTime);
}
