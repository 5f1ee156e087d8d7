using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>The holder of a certificate: an encoded name and a key.</summary>
internal sealed record Entity(byte[] Name, TestKey Key)
{
    public byte[] KeyId => SHA256.HashData(Key.PublicKey)[..20];
}

/// <summary>Describes one certificate. Any field can be invalid.</summary>
internal sealed class CertificateSpec(Entity subject, Entity issuer)
{
    private readonly List<byte[]> _extensions = [];

    public Entity Subject => subject;

    public Entity Issuer => issuer;

    public byte[] IssuerName { get; set; } = issuer.Name;

    /// <summary>A version 1 certificate is written without its extensions.</summary>
    public bool IsVersion1 { get; set; }

    /// <summary>Writes the extensions even in a version 1 certificate, where a verifier must ignore them.</summary>
    public bool KeepsExtensions { get; set; }

    public long Serial { get; set; } = 1;

    /// <summary>The validity period, in days from now.</summary>
    public (int From, int To) Days { get; set; } = (-2, 30);

    public string Hash { get; set; } = "SHA256";

    public bool UsesPss { get; set; }

    public bool HasCorruptSignature { get; set; }

    public bool HasNames { get; private set; }

    private string? SubjectKeyId { get => IsVersion1 ? null : field; set; }

    private string? AuthorityKeyId { get => IsVersion1 ? null : field; set; }

    /// <summary>Whether name and key identifiers suggest that the candidate signed this, although it did not.</summary>
    public bool IsMistakenForChildOf(CertificateSpec candidate) =>
        candidate != this
        && IssuerName.SequenceEqual(candidate.Subject.Name)
        && (AuthorityKeyId is null || candidate.SubjectKeyId is null || AuthorityKeyId == candidate.SubjectKeyId)
        && (HasCorruptSignature || issuer.Key != candidate.Subject.Key);

    public CertificateSpec With(X509Extension extension)
    {
        if (extension is X509SubjectKeyIdentifierExtension subjectKey)
            SubjectKeyId = subjectKey.SubjectKeyIdentifier;
        else if (extension is X509AuthorityKeyIdentifierExtension { KeyIdentifier: { } authorityKey })
            AuthorityKeyId = Convert.ToHexString(authorityKey.Span);
        return With(extension.Oid!.Value!, extension.RawData, extension.Critical);
    }

    public CertificateSpec With(string oid, byte[] value, bool isCritical = false)
    {
        _extensions.Add(Der.Sequence(Der.Oid(oid), isCritical ? [0x01, 0x01, 0xFF] : [], Der.Tagged(0x04, value)));
        return this;
    }

    public CertificateSpec AsCa(int? maxPathLength = null) =>
        With(new X509BasicConstraintsExtension(true, maxPathLength is not null, maxPathLength ?? 0, critical: true));

    public CertificateSpec WithNames(IEnumerable<string> names, bool isCritical = false)
    {
        HasNames = true;
        return With("2.5.29.17", Der.Sequence(names.Select(Der.GeneralName)), isCritical);
    }

    public CertificateSpec WithNameConstraints(string[] permitted, string[] excluded, bool isCritical = true)
    {
        return With("2.5.29.30", Der.Sequence(Subtrees(0xA0, permitted), Subtrees(0xA1, excluded)), isCritical);

        static byte[] Subtrees(byte tag, string[] names) =>
            names.Length == 0 ? [] : Der.Tagged(tag, names.Select(static name => Der.Sequence(Der.GeneralName(name))));
    }

    public CertificateSpec WithPolicyConstraints(int? requireExplicitPolicy, int? inhibitMapping = null)
    {
        return With("2.5.29.36", Der.Sequence(Field(0x80, requireExplicitPolicy), Field(0x81, inhibitMapping)), true);

        static byte[] Field(byte tag, int? value) => value is { } count ? [tag, 1, (byte)count] : [];
    }

    /// <summary>Encodes and signs the certificate.</summary>
    public string ToPem()
    {
        (byte[] algorithm, Func<byte[], byte[]> sign) = issuer.Key.CreateSigner(Hash, UsesPss);
        DateTimeOffset now = DateTimeOffset.UtcNow;
        bool hasExtensions = _extensions.Count > 0 && (!IsVersion1 || KeepsExtensions);
        byte[] signed = Der.Sequence(
            IsVersion1 ? [] : Der.Tagged(0xA0, Der.Integer(2)),
            Der.Integer(Serial),
            algorithm,
            IssuerName,
            Der.Sequence(Der.Time(now.AddDays(Days.From)), Der.Time(now.AddDays(Days.To))),
            subject.Name,
            subject.Key.PublicKey,
            hasExtensions ? Der.Tagged(0xA3, Der.Sequence(_extensions)) : []);
        byte[] signature = sign(signed);
        if (HasCorruptSignature)
            signature[^2] ^= 1;
        byte[] certificate = Der.Sequence(signed, algorithm, Der.Tagged(0x03, [0], signature));
        return PemEncoding.WriteString("CERTIFICATE", certificate) + "\n";
    }
}
