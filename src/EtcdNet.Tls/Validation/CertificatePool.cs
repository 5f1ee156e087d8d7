namespace EtcdNet.Tls.Validation;

/// <summary>A set of possible issuers, indexed by subject. Safe for concurrent use.</summary>
internal sealed class CertificatePool(IEnumerable<ParsedCertificate> certificates)
{
    private readonly ILookup<string, ParsedCertificate> _bySubject = certificates
        .DistinctBy(static certificate => certificate.Fingerprint)
        .ToLookup(static certificate => certificate.Subject);

    /// <summary>Whether exactly this certificate is in the pool.</summary>
    public bool Contains(ParsedCertificate certificate) =>
        _bySubject[certificate.Subject].Any(known => known.Fingerprint == certificate.Fingerprint);

    /// <summary>
    /// Every certificate whose subject is the issuer of the child, the most likely first. A different key identifier
    /// does not exclude a candidate, because a CA that was renewed with the same key can have a new identifier.
    /// </summary>
    public IEnumerable<ParsedCertificate> PossibleIssuersOf(ParsedCertificate child) =>
        _bySubject[child.Issuer].OrderBy(candidate =>
            candidate.SubjectKeyId == child.AuthorityKeyId ? 0
            : candidate.SubjectKeyId.Length == 0 || child.AuthorityKeyId.Length == 0 ? 1
            : 2);
}
