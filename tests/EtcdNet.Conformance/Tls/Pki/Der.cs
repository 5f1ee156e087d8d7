using System.Formats.Asn1;
using System.Net;
using System.Text;

namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>Encodes parts of certificates without validating them, so that invalid ones can be made too.</summary>
internal static class Der
{
    public static byte[] Sequence(params IEnumerable<byte[]> items) => Tagged(0x30, items);

    /// <summary>Any value with a one-byte tag. The items keep their order, even in a SET.</summary>
    public static byte[] Tagged(byte tag, params IEnumerable<byte[]> items)
    {
        byte[] encoded = Encode(writer => writer.WriteOctetString([.. items.SelectMany(static item => item)]));
        encoded[0] = tag;
        return encoded;
    }

    public static byte[] Oid(string value) => Encode(writer => writer.WriteObjectIdentifier(value));

    public static byte[] Integer(long value) => Encode(writer => writer.WriteInteger(value));

    public static byte[] Time(DateTimeOffset value) => value.Year < 2050
        ? Encode(writer => writer.WriteUtcTime(value))
        : Encode(writer => writer.WriteGeneralizedTime(value, omitFractionalSeconds: true));

    /// <summary>One attribute of a distinguished name.</summary>
    public static byte[] Attribute(string oid, string value, UniversalTagNumber type = UniversalTagNumber.UTF8String)
    {
        Encoding encoding = type switch
        {
            UniversalTagNumber.T61String => Encoding.Latin1,
            UniversalTagNumber.BMPString => Encoding.BigEndianUnicode,
            UniversalTagNumber.UniversalString => new UTF32Encoding(bigEndian: true, byteOrderMark: false),
            _ => Encoding.UTF8,
        };
        return Sequence(Oid(oid), Tagged((byte)type, encoding.GetBytes(value)));
    }

    /// <summary>A relative distinguished name.</summary>
    public static byte[] Rdn(params IEnumerable<byte[]> attributes) => Tagged(0x31, attributes);

    /// <summary>A GeneralName in OpenSSL's notation, such as DNS:a.test, IP:10.0.0.0/8 or dirName:Example.</summary>
    public static byte[] GeneralName(string text) => text.Split(':', 2) switch
    {
        ["email", var value] => Tagged(0x81, Encoding.UTF8.GetBytes(value)),
        ["DNS", var value] => Tagged(0x82, Encoding.UTF8.GetBytes(value)),
        ["URI", var value] => Tagged(0x86, Encoding.UTF8.GetBytes(value)),
        ["IP", var value] when value.Contains('/') => Tagged(0x87, Network(IPNetwork.Parse(value))),
        ["IP", var value] => Tagged(0x87, IPAddress.Parse(value).GetAddressBytes()),
        ["dirName", var value] => Tagged(0xA4, Sequence(Rdn(Attribute("2.5.4.10", value)))),
        _ => throw new ArgumentException($"unknown type of name: {text}", nameof(text)),
    };

    private static byte[] Network(IPNetwork network)
    {
        byte[] address = network.BaseAddress.GetAddressBytes();
        IEnumerable<byte> mask = Enumerable.Range(0, address.Length)
            .Select(i => (byte)(0xFF00 >> Math.Clamp(network.PrefixLength - (8 * i), 0, 8)));
        return [.. address, .. mask];
    }

    private static byte[] Encode(Action<AsnWriter> write)
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        write(writer);
        return writer.Encode();
    }
}
