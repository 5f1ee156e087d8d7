using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Org.BouncyCastle.Asn1;
using Org.BouncyCastle.Asn1.X509;
using Org.BouncyCastle.Crypto;
using Org.BouncyCastle.Security;

namespace EtcdNet.Tls.Validation;

/// <summary>
/// A certificate for BouncyCastle's path builder. Threads can share one as an issuer, but not as the issued one.
/// </summary>
internal sealed class ParsedCertificate : Org.BouncyCastle.X509.X509Certificate
{
    /// <summary>The extensions that the path builder enforces. <see cref="ChainValidator"/> has the others.</summary>
    private static readonly DerObjectIdentifier[] s_builderExtensions =
    [
        X509Extensions.BasicConstraints, X509Extensions.KeyUsage, X509Extensions.CertificatePolicies,
        X509Extensions.PolicyMappings, X509Extensions.PolicyConstraints, X509Extensions.InhibitAnyPolicy,
    ];

    private readonly Dictionary<ParsedCertificate, bool> _signers = new(ReferenceEqualityComparer.Instance);
    private readonly byte[] _signedData, _signature;
    private readonly Asn1OctetString? _encodedNames;
    private X509Extensions? _builderExtensions;

    private ParsedCertificate(X509Certificate2 certificate)
        : base(WithHashedNames(certificate))
    {
        Certificate = certificate;
        Subject = Convert.ToHexString(certificate.SubjectName.RawData);
        Issuer = Convert.ToHexString(certificate.IssuerName.RawData);
        // Decoding the names validates every attribute.
        DistinguishedName.ReadCommonName(certificate.SubjectName);
        DistinguishedName.ReadCommonName(certificate.IssuerName);
        (Validity, IntermediatesMax) = ((NotBefore, NotAfter), GetBasicConstraints());
        Key = new CertificateKey(certificate, SubjectPublicKeyInfo);
        if (!SignatureAlgorithm.Equals(TbsCertificate.Signature))
            throw new FormatException("inner and outer signature algorithm identifiers do not match");
        (Scheme, _signature) = (CertificateKey.SchemeOf(SignatureAlgorithm), GetSignature());
        // BouncyCastle would encode the signed part again, and sort the attributes of a multi-valued RDN.
        _signedData = new AsnReader(certificate.RawDataMemory, AsnEncodingRules.DER)
            .ReadSequence().PeekEncodedValue().ToArray();
        if (base.GetX509Extensions() is not { } all)
            return;
        Purposes = ExtendedKeyUsage.FromExtensions(all)?.GetAllUsages() ?? [];
        SubjectKeyId = SubjectKeyIdentifier.FromExtensions(all)?.GetKeyIdentifier();
        // BouncyCastle rejects an identifier that has a serial number but no issuer.
        AuthorityKeyId = certificate.Extensions.OfType<X509AuthorityKeyIdentifierExtension>().FirstOrDefault()
            ?.KeyIdentifier?.ToArray();
        if ((_encodedNames = all.GetExtensionValue(X509Extensions.SubjectAlternativeName)) is not null)
            AlternativeNames = GeneralNames.ReadAlternativeNames(_encodedNames.GetOctets());
        if (all.GetExtensionValue(X509Extensions.NameConstraints) is { } constraints)
            NameConstraints = new NameConstraints(constraints.GetOctets());
        UnhandledCriticalExtension = all.GetCriticalExtensionOids().FirstOrDefault(oid => !IsHandled(oid))?.Id;
    }

    public X509Certificate2 Certificate { get; }

    /// <summary>The encoded subject in hexadecimal. Names are equal only if their encodings are identical.</summary>
    public string Subject { get; }

    /// <summary>The encoded issuer in hexadecimal.</summary>
    public string Issuer { get; }

    public (DateTime From, DateTime To) Validity { get; }

    /// <summary>The maximum number of intermediate CAs below this certificate; negative if it is not a CA.</summary>
    public int IntermediatesMax { get; }

    public CertificateKey Key { get; }

    /// <summary>How the certificate is signed; null if that algorithm is not accepted.</summary>
    public CertificateKey.Scheme? Scheme { get; }

    /// <summary>The extended key usages. An empty list allows all of them.</summary>
    public IList<DerObjectIdentifier> Purposes { get; } = [];

    public byte[]? SubjectKeyId { get; }

    public byte[]? AuthorityKeyId { get; }

    public GeneralNames AlternativeNames { get; } = new();

    public NameConstraints? NameConstraints { get; }

    /// <summary>The OID of a critical extension that validation cannot enforce, or null.</summary>
    public string? UnhandledCriticalExtension { get; }

    /// <summary>Returns null for a malformed certificate, and what is wrong with it.</summary>
    public static ParsedCertificate? Parse(X509Certificate2 certificate, out string defect)
    {
        try
        {
            defect = "";
            return new ParsedCertificate(certificate);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // BouncyCastle has no common exception type for malformed input. Some messages include a stack trace.
            defect = $"x509: malformed certificate: {error.Message.Split('\n')[0]}";
            return null;
        }
    }

    /// <summary>Whether both certificates have the same subject, key and SANs, as a renewed CA has.</summary>
    public bool IsSameEntity(ParsedCertificate other) => Subject == other.Subject
        && SubjectPublicKeyInfo.PublicKey.Equals(other.SubjectPublicKeyInfo.PublicKey)
        && Equals(_encodedNames, other._encodedNames);

    /// <summary>Whether the issuer's key signed this certificate with an accepted algorithm.</summary>
    public bool IsSignedBy(ParsedCertificate issuer) => _signers.TryGetValue(issuer, out bool isSigner)
        ? isSigner
        : _signers[issuer] = Scheme is not null && issuer.Key.Verifies(Scheme, _signedData, _signature);

    /// <summary>Accepts only a key that <see cref="IsSignedBy"/> has confirmed, so no signature costs twice.</summary>
    public override void Verify(AsymmetricKeyParameter key)
    {
        // Equals cannot be used: an Ed25519 public key equals every other public key.
        if (!_signers.Any(signer => signer.Value && ReferenceEquals(signer.Key.GetPublicKey(), key)))
            throw new InvalidKeyException("the key did not sign the certificate");
    }

    protected override X509Extensions? GetX509Extensions()
    {
        if (_builderExtensions is not null || base.GetX509Extensions() is not { } all)
            return _builderExtensions;
        DerObjectIdentifier[] oids = [.. all.ExtensionOids.Intersect(s_builderExtensions)];
        return oids.Length == 0 ? null : _builderExtensions = new(oids, Array.ConvertAll(oids, all.GetExtension));
    }

    /// <summary>
    /// Replaces the issuer and the subject with hashes of their encodings. BouncyCastle rejects the empty names that
    /// cert-manager can issue, and normalizes a name for each comparison, which takes seconds for a long one.
    /// </summary>
    private static X509CertificateStructure WithHashedNames(X509Certificate2 certificate)
    {
        var parts = Asn1Sequence.GetInstance(certificate.RawData);
        Asn1Encodable[] fields = [.. Asn1Sequence.GetInstance(parts[0])];
        // The fields are an optional version, the serial number, the algorithm, the issuer, the dates and the subject.
        int issuer = fields[0] is Asn1TaggedObject ? 3 : 2;
        (fields[issuer], fields[issuer + 2]) = (Hash(certificate.IssuerName), Hash(certificate.SubjectName));
        return X509CertificateStructure.GetInstance(new DerSequence(new DerSequence(fields), parts[1], parts[2]));

        static X509Name Hash(X500DistinguishedName name) =>
            new($"CN={Convert.ToHexStringLower(SHA256.HashData(name.RawData))}");
    }

    private bool IsHandled(DerObjectIdentifier oid) => oid.Id switch
    {
        "2.5.29.17" => AlternativeNames.Count > 0,
        "2.5.29.30" => NameConstraints is { HasUnsupportedTypes: false },
        // Extended key usage, and CRL distribution points: revocation lists come from the configured files only.
        "2.5.29.37" or "2.5.29.31" => true,
        "2.5.29.14" or "2.5.29.35" or "1.3.6.1.5.5.7.1.1" =>
            throw new FormatException($"extension {oid} must not be critical"),
        _ => s_builderExtensions.Contains(oid),
    };
}
