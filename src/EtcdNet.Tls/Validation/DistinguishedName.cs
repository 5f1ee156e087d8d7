using System.Buffers;
using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace EtcdNet.Tls.Validation;

/// <summary>Reads a subject or issuer name with the string types and character sets that etcd accepts.</summary>
internal static class DistinguishedName
{
    private const string CommonNameOid = "2.5.4.3";

    private static readonly UTF8Encoding s_utf8 = new(false, throwOnInvalidBytes: true);
    private static readonly UnicodeEncoding s_utf16 = new(bigEndian: true, false, throwOnInvalidBytes: true);
    private static readonly SearchValues<byte> s_numeric = SearchValues.Create("0123456789 "u8);

    // X.680 has no '*' or '&' in PrintableString, but CAs have long used both.
    private static readonly SearchValues<byte> s_printable =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789 '()+,-./:=?*&"u8);

    /// <summary>The last common name in encoding order, including multi-valued RDNs, or an empty string.</summary>
    /// <exception cref="AsnContentException">Any attribute of the name is malformed.</exception>
    public static string ReadCommonName(X500DistinguishedName name)
    {
        string commonName = "";
        AsnReader rdns = new AsnReader(name.RawData, AsnEncodingRules.DER).ReadSequence();
        while (rdns.HasData)
        {
            AsnReader attributes = rdns.ReadSetOf(skipSortOrderValidation: true);
            while (attributes.HasData)
            {
                AsnReader attribute = attributes.ReadSequence();
                string type = attribute.ReadObjectIdentifier();
                string value = Decode(attribute.PeekTag(), attribute.PeekContentBytes().Span)
                    ?? throw new AsnContentException($"invalid value of the name attribute {type}");
                if (type == CommonNameOid)
                    commonName = value;
            }
        }
        return commonName;
    }

    private static string? Decode(Asn1Tag tag, ReadOnlySpan<byte> value)
    {
        if (tag.TagClass != TagClass.Universal || tag.IsConstructed)
            return null;
        try
        {
            return (UniversalTagNumber)tag.TagValue switch
            {
                UniversalTagNumber.UTF8String => s_utf8.GetString(value),
                UniversalTagNumber.T61String => Encoding.Latin1.GetString(value),
                UniversalTagNumber.BMPString => DecodeBmp(value),
                UniversalTagNumber.IA5String when Ascii.IsValid(value) => Encoding.ASCII.GetString(value),
                UniversalTagNumber.PrintableString when !value.ContainsAnyExcept(s_printable) =>
                    Encoding.ASCII.GetString(value),
                UniversalTagNumber.NumericString when !value.ContainsAnyExcept(s_numeric) =>
                    Encoding.ASCII.GetString(value),
                _ => null,
            };
        }
        catch (DecoderFallbackException)
        {
            return null;
        }
    }

    /// <summary>UCS-2 with an optional terminator. Surrogates and noncharacters are invalid.</summary>
    private static string? DecodeBmp(ReadOnlySpan<byte> value)
    {
        string text = s_utf16.GetString(value.EndsWith("\0\0"u8) ? value[..^2] : value);
        return text.Any(static c => char.IsSurrogate(c) || c is >= '\uFFFE' or (>= '\uFDD0' and <= '\uFDEF'))
            ? null
            : text;
    }
}
