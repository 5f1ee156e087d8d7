using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Tls.Validation;

/// <summary>The fields of a certificate that chain validation uses. Immutable after construction.</summary>
internal sealed class ParsedCertificate
{
    /// <summary>Reads the fields. A malformed certificate sets <see cref="Defect"/> instead of throwing.</summary>
    public ParsedCertificate(X509Certificate2 certificate)
    {
        Certificate = certificate;
        Fingerprint = certificate.GetCertHashString(HashAlgorithmName.SHA256);
        try
        {
            Subject = Convert.ToHexString(certificate.SubjectName.RawData);
            Issuer = Convert.ToHexString(certificate.IssuerName.RawData);
            // Decoding the names validates every attribute.
            DistinguishedName.ReadCommonName(certificate.SubjectName);
            DistinguishedName.ReadCommonName(certificate.IssuerName);
            (NotBefore, NotAfter) = (certificate.NotBefore.ToUniversalTime(), certificate.NotAfter.ToUniversalTime());
            Key = new CertificateKey(certificate);
            Signature = new CertificateSignature(certificate.RawData);
            HasExtensionSupport = certificate.Version >= 3;
            if (HasExtensionSupport)
                ReadExtensions(certificate.Extensions);
        }
        catch (Exception error) when (error is AsnContentException or CryptographicException)
        {
            Defect = $"x509: malformed certificate: {error.Message}";
        }
    }

    public X509Certificate2 Certificate { get; }

    /// <summary>The SHA-256 hash of the whole certificate.</summary>
    public string Fingerprint { get; }

    /// <summary>Why the certificate is unusable; null if it is well formed and the other properties are set.</summary>
    public string? Defect { get; }

    /// <summary>The encoded subject in hexadecimal. Names are equal only if their encodings are identical.</summary>
    public string Subject { get; } = "";

    /// <summary>The encoded issuer in hexadecimal.</summary>
    public string Issuer { get; } = "";

    public DateTime NotBefore { get; }

    public DateTime NotAfter { get; }

    public CertificateKey? Key { get; }

    public CertificateSignature? Signature { get; }

    /// <summary>False for version 1 and 2 certificates, which cannot declare whether they are CAs.</summary>
    public bool HasExtensionSupport { get; }

    /// <summary>Whether the basicConstraints extension declares a CA.</summary>
    public bool IsCa { get; private set; }

    /// <summary>The maximum number of intermediate CAs below this certificate.</summary>
    public int MaxPathLength { get; private set; } = int.MaxValue;

    /// <summary>Whether the keyUsage extension is absent or empty, or includes keyCertSign.</summary>
    public bool KeyUsageAllowsSigning { get; private set; } = true;

    /// <summary>The extended key usages. An empty list allows all of them.</summary>
    public IReadOnlyList<string?> Purposes { get; private set; } = [];

    /// <summary>The key identifiers in hexadecimal, or empty. They only determine the order of the search.</summary>
    public string SubjectKeyId { get; private set; } = "";

    /// <inheritdoc cref="SubjectKeyId"/>
    public string AuthorityKeyId { get; private set; } = "";

    public GeneralNames AlternativeNames { get; private set; } = new();

    public NameConstraints? NameConstraints { get; private set; }

    public CertificatePolicies Policies { get; } = new();

    /// <summary>The OID of a critical extension that validation cannot enforce, or null.</summary>
    public string? UnhandledCriticalExtension { get; private set; }

    private byte[] EncodedAlternativeNames { get; set; } = [];

    /// <summary>Whether both certificates have the same subject, key and SANs, as a renewed CA has.</summary>
    public bool IsSameEntity(ParsedCertificate other) =>
        Subject == other.Subject
        && Certificate.GetPublicKey().AsSpan().SequenceEqual(other.Certificate.GetPublicKey())
        && EncodedAlternativeNames.AsSpan().SequenceEqual(other.EncodedAlternativeNames);

    private void ReadExtensions(X509ExtensionCollection extensions)
    {
        var seen = new HashSet<string>();
        foreach (X509Extension extension in extensions)
        {
            string oid = extension.Oid?.Value ?? "";
            if (!seen.Add(oid))
                throw new AsnContentException($"duplicate extension {oid}");
            if (!TryRead(extension) && extension.Critical)
                UnhandledCriticalExtension = oid;
        }
    }

    /// <summary>Returns false for an extension that validation does not fully enforce.</summary>
    private bool TryRead(X509Extension extension)
    {
        switch (extension)
        {
            case X509BasicConstraintsExtension constraints:
                IsCa = constraints.CertificateAuthority;
                MaxPathLength = constraints.HasPathLengthConstraint ? constraints.PathLengthConstraint : int.MaxValue;
                return MaxPathLength >= 0 ? true : throw new AsnContentException("negative path length");
            case X509KeyUsageExtension { KeyUsages: var usages }:
                KeyUsageAllowsSigning = usages == 0 || usages.HasFlag(X509KeyUsageFlags.KeyCertSign);
                return true;
            case X509EnhancedKeyUsageExtension:
                // The extension fills its list on first use without a lock, and threads can share the certificate.
                var copy = new X509EnhancedKeyUsageExtension(extension, extension.Critical);
                Purposes = [.. copy.EnhancedKeyUsages.Cast<Oid>().Select(static oid => oid.Value)];
                return true;
            case X509SubjectKeyIdentifierExtension or X509AuthorityKeyIdentifierExtension
                or X509AuthorityInformationAccessExtension when extension.Critical:
                throw new AsnContentException($"extension {extension.Oid?.Value} must not be critical");
            case X509SubjectKeyIdentifierExtension identifier:
                SubjectKeyId = Convert.ToHexString(identifier.SubjectKeyIdentifierBytes.Span);
                return true;
            case X509AuthorityKeyIdentifierExtension identifier:
                AuthorityKeyId = Convert.ToHexString(identifier.KeyIdentifier.GetValueOrDefault().Span);
                return true;
            default:
                return TryRead(extension.Oid?.Value, extension.RawData);
        }
    }

    private bool TryRead(string? oid, byte[] value)
    {
        var reader = new AsnReader(value, AsnEncodingRules.DER);
        switch (oid)
        {
            case "2.5.29.17":
                (AlternativeNames, EncodedAlternativeNames) = (GeneralNames.ReadAlternativeNames(value), value);
                return AlternativeNames.Count > 0;
            case "2.5.29.30":
                NameConstraints = new NameConstraints(value);
                return !NameConstraints.HasUnsupportedTypes;
            case "2.5.29.31":
                // cRLDistributionPoints: revocation lists come from the configured files only.
                return true;
            case "2.5.29.32":
                Policies.ReadPolicies(reader);
                return true;
            case "2.5.29.33":
                Policies.ReadMappings(reader);
                return true;
            case "2.5.29.36":
                Policies.ReadConstraints(reader);
                return true;
            case "2.5.29.54":
                Policies.ReadInhibitAnyPolicy(reader);
                return true;
            default:
                return false;
        }
    }
}
