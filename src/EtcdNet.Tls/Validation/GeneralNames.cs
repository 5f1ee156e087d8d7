using System.Buffers;
using System.Formats.Asn1;
using System.Text;

namespace EtcdNet.Tls.Validation;

/// <summary>A list of GeneralName values (RFC 5280, section 4.2.1.6), grouped by the types that etcd uses.</summary>
internal sealed class GeneralNames
{
    private static readonly Asn1Tag s_emailTag = new(TagClass.ContextSpecific, 1);
    private static readonly Asn1Tag s_dnsTag = new(TagClass.ContextSpecific, 2);
    private static readonly Asn1Tag s_uriTag = new(TagClass.ContextSpecific, 6);
    private static readonly Asn1Tag s_addressTag = new(TagClass.ContextSpecific, 7);
    private static readonly SearchValues<char> s_notInDotAtom = SearchValues.Create("\"(),:;<>[\\]");

    public List<string> DnsNames { get; } = [];

    public List<string> Emails { get; } = [];

    public List<string> Uris { get; } = [];

    /// <summary>The encoded values: an address in a SAN, or an address followed by a mask in a constraint.</summary>
    public List<byte[]> Addresses { get; } = [];

    /// <summary>Whether the list also has names of other types, such as directory names.</summary>
    public bool HasOtherTypes { get; private set; }

    /// <summary>The number of names of the supported types.</summary>
    public int Count => DnsNames.Count + Emails.Count + Uris.Count + Addresses.Count;

    /// <summary>Reads the value of a subjectAltName extension.</summary>
    /// <exception cref="AsnContentException">The extension is malformed.</exception>
    public static GeneralNames ReadAlternativeNames(byte[] extension)
    {
        var names = new GeneralNames();
        AsnReader list = new AsnReader(extension, AsnEncodingRules.DER).ReadSequence();
        while (list.HasData)
            names.ReadOne(list);
        if (names.Addresses.Any(static address => address.Length is not (4 or 16)))
            throw new AsnContentException("an IP SAN has an invalid length");
        if (names.Uris.Any(static uri => !DnsName.IsWellFormed(UriAuthority(uri))))
            throw new AsnContentException("a URI SAN has an invalid domain");
        return names;
    }

    /// <summary>The host name of a URI; null if the URI has no host or has an IP address.</summary>
    public static string? UriDomain(string uri)
    {
        string authority = UriAuthority(uri);
        int colon = authority.LastIndexOf(':');
        string host = colon < 0 ? authority : authority[..colon];
        return host.Length == 0 || host.AsSpan().ContainsAny(@"[]:%\") || HostName.ParseAddress(host) is not null
            ? null
            : host;
    }

    /// <summary>Splits an address of the form dot-atom@domain; null for any other form.</summary>
    public static (string Local, string Domain)? Mailbox(string email) =>
        email.Split('@') is [{ Length: > 0 } local, var domain]
        && DnsName.IsWellFormed(local) && !local.AsSpan().ContainsAny(s_notInDotAtom) && DnsName.IsWellFormed(domain)
            ? (local, domain)
            : null;

    /// <summary>Adds the next value of the reader to this list.</summary>
    /// <exception cref="AsnContentException">The value is malformed.</exception>
    public void ReadOne(AsnReader reader)
    {
        Asn1Tag tag = reader.PeekTag();
        ReadOnlySpan<byte> value = reader.PeekContentBytes().Span;
        reader.ReadEncodedValue();
        if (tag == s_addressTag)
            Addresses.Add(value.ToArray());
        else if (tag == s_dnsTag)
            DnsNames.Add(ReadAscii(value));
        else if (tag == s_emailTag)
            Emails.Add(ReadAscii(value));
        else if (tag == s_uriTag)
            Uris.Add(ReadAscii(value));
        else
            HasOtherTypes = true;
    }

    private static string ReadAscii(ReadOnlySpan<byte> value) => Ascii.IsValid(value)
        ? Encoding.ASCII.GetString(value)
        : throw new AsnContentException("a DNS name, email address or URI has characters that are not ASCII");

    /// <summary>
    /// The host and port as written (RFC 3986, section 3.2). System.Uri is unsuitable because it normalizes hosts,
    /// and a constraint must be compared with the text that the CA signed.
    /// </summary>
    private static string UriAuthority(string uri)
    {
        int colon = uri.AsSpan().IndexOfAny(":/?#");
        if (colon <= 0 || !uri.AsSpan(colon).StartsWith("://"))
            return "";
        string authority = uri[(colon + 3)..].Split('/', '?', '#')[0];
        return authority[(authority.LastIndexOf('@') + 1)..];
    }
}
