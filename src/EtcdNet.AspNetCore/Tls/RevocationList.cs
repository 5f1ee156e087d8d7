using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.AspNetCore.Tls;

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

    /// <summary>Reads one CRL in DER format, or one or more in PEM format.</summary>
    /// <exception cref="TlsFileException">The file has no CRL, or a malformed one.</exception>
    public static RevocationList Read(string path)
    {
        byte[] file = PemFile.ReadBytes(path);
        IReadOnlyList<PemBlock> blocks = PemFile.Blocks(file);
        byte[][] lists = blocks.Count == 0 ? [file] : [.. blocks.Where(static block => block.Label == "X509 CRL").Select(static block => block.Data)];
        if (lists.Length == 0)
            throw new TlsFileException(path, "the file contains no CRL");
        var all = new RevocationList();
        try
        {
            for (int i = 0; i < lists.Length; i++)
                all.Add(lists[i], i + 1);
        }
        catch (AsnContentException error)
        {
            throw new TlsFileException(path, $"not a valid CRL: {error.Message}");
        }
        return all;
    }

    /// <summary>Whether the serial number of the certificate is on the list.</summary>
    public bool Has(X509Certificate2 certificate) => _serials.Contains(Convert.ToHexString(certificate.SerialNumberBytes.Span));

    /// <summary>Parses one DER-encoded CRL (RFC 5280, section 5.1) and adds its serial numbers.</summary>
    private void Add(byte[] der, int position)
    {
        AsnReader list = new AsnReader(der, AsnEncodingRules.DER).ReadSequence().ReadSequence();
        if (list.PeekTag().HasSameClassAndValue(Asn1Tag.Integer))
            list.ReadIntegerBytes();
        list.ReadSequence();
        var issuer = new X500DistinguishedName(list.ReadEncodedValue().Span);
        var times = new List<ReadOnlyMemory<byte>>();
        while (list.HasData && IsTime(list.PeekTag()))
            times.Add(list.ReadEncodedValue());
        _issues.Add((issuer.Name, (times is [var first, ..] ? TryDecodeTime(first) : null) ?? default));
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
