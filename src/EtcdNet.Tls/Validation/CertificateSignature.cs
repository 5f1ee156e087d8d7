using System.Formats.Asn1;

namespace EtcdNet.Tls.Validation;

/// <summary>The signed part of a certificate with its signature (RFC 5280, section 4.1.1).</summary>
internal sealed class CertificateSignature
{
    private readonly ReadOnlyMemory<byte> _signedData;
    private readonly byte[] _value;
    private readonly SignatureAlgorithm? _algorithm;

    /// <exception cref="AsnContentException">The certificate is malformed.</exception>
    public CertificateSignature(byte[] certificate)
    {
        AsnReader outer = new AsnReader(certificate, AsnEncodingRules.DER).ReadSequence();
        _signedData = outer.PeekEncodedValue();
        AsnReader signed = outer.ReadSequence();
        // Skip the optional version and the serial number.
        if (signed.PeekTag().TagClass == TagClass.ContextSpecific)
            signed.ReadEncodedValue();
        signed.ReadIntegerBytes();
        if (!signed.PeekEncodedValue().Span.SequenceEqual(outer.PeekEncodedValue().Span))
            throw new AsnContentException("inner and outer signature algorithm identifiers do not match");
        _algorithm = SignatureAlgorithm.Read(outer.ReadSequence());
        _value = outer.ReadBitString(out int unusedBits);
        if (unusedBits != 0)
            throw new AsnContentException("the signature is not a whole number of bytes");
    }

    /// <summary>Whether the signature algorithm is accepted.</summary>
    public bool IsSupported => _algorithm is not null;

    /// <summary>Whether the key made this signature with an accepted algorithm.</summary>
    public bool IsFrom(CertificateKey key) =>
        _algorithm is not null && key.Verifies(_algorithm, _signedData.Span, _value);
}
