using System.Formats.Asn1;
using System.Security.Cryptography;

namespace EtcdNet.Tls.Validation;

/// <summary>The types of public keys that can sign certificates.</summary>
internal enum KeyType
{
    Rsa,
    Ecdsa,
    Ed25519,
}

/// <summary>An accepted algorithm for certificate signatures.</summary>
/// <param name="KeyType">The type of the issuer's key.</param>
/// <param name="Hash">The hash function. Not used for Ed25519.</param>
/// <param name="Padding">The padding, for RSA only.</param>
internal sealed record SignatureAlgorithm(KeyType KeyType, HashAlgorithmName Hash, RSASignaturePadding? Padding = null)
{
    /// <summary>The OID of Ed25519, which identifies both the key type and the signature algorithm.</summary>
    public const string Ed25519Oid = "1.3.101.112";

    private const string Mgf1Oid = "1.2.840.113549.1.1.8";

    /// <summary>Reads the contents of an AlgorithmIdentifier; null if the algorithm is weak or unsupported.</summary>
    /// <exception cref="AsnContentException">The identifier is malformed.</exception>
    public static SignatureAlgorithm? Read(AsnReader identifier) => identifier.ReadObjectIdentifier() switch
    {
        "1.2.840.113549.1.1.10" => ReadPss(identifier.ReadSequence()),
        "1.2.840.113549.1.1.11" => new(KeyType.Rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1),
        "1.2.840.113549.1.1.12" => new(KeyType.Rsa, HashAlgorithmName.SHA384, RSASignaturePadding.Pkcs1),
        "1.2.840.113549.1.1.13" => new(KeyType.Rsa, HashAlgorithmName.SHA512, RSASignaturePadding.Pkcs1),
        "1.2.840.10045.4.3.2" => new(KeyType.Ecdsa, HashAlgorithmName.SHA256),
        "1.2.840.10045.4.3.3" => new(KeyType.Ecdsa, HashAlgorithmName.SHA384),
        "1.2.840.10045.4.3.4" => new(KeyType.Ecdsa, HashAlgorithmName.SHA512),
        Ed25519Oid when !identifier.HasData => new(KeyType.Ed25519, default),
        _ => null,
    };

    /// <summary>
    /// Reads RSASSA-PSS-params (RFC 4055, section 3.1). The mask generation function must use the signature's hash, and
    /// the salt must be as long as the hash. The hash, mask and salt fields must all be present, because their defaults
    /// are based on SHA-1, which is not accepted.
    /// </summary>
    private static SignatureAlgorithm? ReadPss(AsnReader parameters)
    {
        if (Field(0) is not { } hashField || Field(1) is not { } maskField || Field(2) is not { } saltField)
            return null;
        string hashOid = hashField.ReadSequence().ReadObjectIdentifier();
        AsnReader mask = maskField.ReadSequence();
        if (mask.ReadObjectIdentifier() != Mgf1Oid || mask.ReadSequence().ReadObjectIdentifier() != hashOid)
            return null;
        if (!saltField.TryReadInt32(out int saltBytes) || (Field(3) is { } trailer && trailer.ReadInteger() != 1))
            return null;
        return (hashOid, saltBytes) switch
        {
            ("2.16.840.1.101.3.4.2.1", 32) => new(KeyType.Rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pss),
            ("2.16.840.1.101.3.4.2.2", 48) => new(KeyType.Rsa, HashAlgorithmName.SHA384, RSASignaturePadding.Pss),
            ("2.16.840.1.101.3.4.2.3", 64) => new(KeyType.Rsa, HashAlgorithmName.SHA512, RSASignaturePadding.Pss),
            _ => null,
        };

        AsnReader? Field(int number)
        {
            var tag = new Asn1Tag(TagClass.ContextSpecific, number, isConstructed: true);
            return parameters.HasData && parameters.PeekTag() == tag ? parameters.ReadSequence(tag) : null;
        }
    }
}
