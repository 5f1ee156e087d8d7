using System.Globalization;
using System.Security.Cryptography.X509Certificates;
using Org.BouncyCastle.Pkix;
using Org.BouncyCastle.Utilities;
using Org.BouncyCastle.Utilities.Collections;
using Org.BouncyCastle.X509.Store;
using X509Certificate = Org.BouncyCastle.X509.X509Certificate;

namespace EtcdNet.Tls.Validation;

/// <summary>Why a chain was rejected.</summary>
/// <param name="Reason">The message. It starts with etcd's text where etcd has one.</param>
/// <param name="Certificate">The certificate that caused the error, which can be a CA.</param>
internal sealed record ChainError(string Reason, X509Certificate2 Certificate);

/// <summary>
/// BouncyCastle's path builder (RFC 5280), with a limit on its work and with the checks that etcd adds. The builder
/// alone takes only a name and a key from a trust anchor, accepts weak signatures, ignores extended key usages, and
/// permits names that etcd's reading of a name constraint excludes.
/// </summary>
internal sealed class ChainValidator : PkixCertPathBuilder
{
    /// <summary>The maximum number of certificates that the search visits for one chain, as in Go.</summary>
    public const int MaxCandidates = 100;

    /// <summary>The maximum number of certificates in a path, without the trusted one.</summary>
    public const int MaxPathLength = 16;

    /// <summary>The maximum number of comparisons between names and name constraints for one chain.</summary>
    private const int MaxNameComparisons = 250_000;

    private const string AnyPurpose = "2.5.29.37.0";
    private const int KeyCertSign = 5;

    private readonly string _purpose;
    private readonly DateTime _now;
    private int _candidates;
    private long _nameComparisons;

    /// <summary>The first error in a path that reached a trusted certificate, which is the most useful one.</summary>
    private ChainError? _pathError;

    /// <summary>The first reason why a possible issuer could not be used.</summary>
    private ChainError? _issuerError;

    private ChainValidator(string purpose, DateTime now) => (_purpose, _now) = (purpose, now);

    /// <summary>Returns null if there is a valid path.</summary>
    /// <param name="certificate">The certificate of the remote side.</param>
    /// <param name="sent">The other certificates that the remote side sent, in any order.</param>
    /// <param name="trusted">The trust anchors by subject. They do not have to be self-signed.</param>
    /// <param name="purpose">The OID of the required extended key usage.</param>
    /// <param name="now">The current time in UTC.</param>
    public static ChainError? Validate(
        X509Certificate2 certificate, IEnumerable<X509Certificate2> sent, ILookup<string, ParsedCertificate> trusted,
        string purpose, DateTime now)
    {
        var received = new List<ParsedCertificate>();
        foreach (X509Certificate2 one in sent.Prepend(certificate))
        {
            if (ParsedCertificate.Parse(one, out string defect) is not { } parsed)
                return new ChainError(defect, one);
            if (parsed.Key.RsaBits > CertificateKey.MaxRemoteRsaBits)
                return Error(parsed, $"x509: RSA key is larger than {CertificateKey.MaxRemoteRsaBits} bits");
            received.Add(parsed);
        }
        // BouncyCastle's primality tests of each RSA modulus would cost more than the rest of the handshake.
        return Properties.WithThreadProperty(
            Properties.RsaMaxMRTests, "0", () => new ChainValidator(purpose, now).Validate(received, trusted));
    }

    /// <summary>Runs for each certificate that the builder considers as the next one in a path.</summary>
    protected override PkixCertPathBuilderResult? Build(
        X509Certificate tbvCert, PkixBuilderParameters pkixParams, IList<X509Certificate> tbvPath)
    {
        ParsedCertificate[] path = [.. tbvPath.Append(tbvCert).Cast<ParsedCertificate>()];
        if (++_candidates > MaxCandidates || path.Length > MaxPathLength)
        {
            _pathError ??= Error(path[0], "x509: signature check attempts limit reached, or the chain is too long");
            return null;
        }
        if (path.Length > 1 && !CanExtend(path[..^1], path[^1], isTrusted: false))
            return null;
        var anchor = (ParsedCertificate)pkixParams.GetTrustAnchors().Single().TrustedCert;
        if (!CanExtend(path, anchor, isTrusted: true))
        {
            // The builder ends a path at any anchor that signed, even an unusable one. Only a longer path counts.
            PkixCertPathBuilderResult? found = base.Build(tbvCert, pkixParams, tbvPath);
            if (found?.CertPath.Certificates.Count > path.Length)
                return found;
            if (tbvPath.Count == path.Length)
                tbvPath.RemoveAt(tbvPath.Count - 1);
            return null;
        }
        ChainError? error = CheckPath([.. path, anchor]);
        PkixCertPathBuilderResult? result = error is null ? base.Build(tbvCert, pkixParams, tbvPath) : null;
        _pathError ??= error ?? Error(path[0], "x509: no valid chains built: a certificate policy or key is invalid");
        return result;
    }

    private ChainError? Validate(List<ParsedCertificate> received, ILookup<string, ParsedCertificate> trusted)
    {
        ParsedCertificate leaf = received[0];
        if (Error(leaf, leaf.Key.Problem ?? CheckValidity(leaf)) is { } error)
            return error;
        if (trusted[leaf.Subject].Any(anchor => anchor.Certificate.RawData.SequenceEqual(leaf.Certificate.RawData)))
            return CheckPath([leaf]);
        // Key identifiers only order the search, because a CA that was renewed with the same key can have a new one.
        bool IsUnlikely(ParsedCertificate ca) =>
            !received.Exists(child => Arrays.AreEqual(child.AuthorityKeyId, ca.SubjectKeyId));
        IStore<X509Certificate> store =
            CollectionUtilities.CreateStore<X509Certificate>([.. received.OrderBy(IsUnlikely)]);
        // Of several anchors with the same name and key, the builder would try only the first.
        foreach (ParsedCertificate anchor in received.Select(static one => one.Issuer).Distinct()
            .SelectMany(issuer => trusted[issuer]).OrderBy(IsUnlikely).TakeWhile(_ => _candidates <= MaxCandidates))
        {
            var parameters = new PkixBuilderParameters(
                new HashSet<TrustAnchor> { new(anchor, null) }, new X509CertStoreSelector { Certificate = leaf })
            {
                Date = _now,
                IsRevocationEnabled = false,
                MaxPathLength = MaxPathLength,
            };
            parameters.AddStoreCert(store);
            if (Build(leaf, parameters, []) is not null)
                return null;
        }
        return _pathError ?? _issuerError ?? Error(leaf, "x509: certificate signed by unknown authority");
    }

    /// <summary>Whether the issuer signed the last certificate of the path, and was allowed to.</summary>
    private bool CanExtend(ParsedCertificate[] path, ParsedCertificate issuer, bool isTrusted)
    {
        ParsedCertificate child = path[^1];
        if (child.Issuer != issuer.Subject || path.Any(issuer.IsSameEntity))
            return false;
        ChainError? error = child.Scheme is null
            ? Error(child, $"x509: cannot verify signature: insecure algorithm {Algorithm(child)}")
            : Error(issuer, issuer.Key.Problem);
        if (error is null && !child.IsSignedBy(issuer))
            return false;
        error ??= Error(issuer, CheckIssuer(issuer, path.Length - 1, isTrusted) ?? CheckValidity(issuer));
        _issuerError ??= error;
        return error is null;
    }

    private static string? CheckIssuer(ParsedCertificate issuer, int intermediatesBelow, bool isTrusted)
    {
        // A version 1 certificate cannot declare itself a CA, so it counts as one only if it is trusted.
        int intermediatesMax = isTrusted && issuer.Version < 3 ? int.MaxValue : issuer.IntermediatesMax;
        if (intermediatesMax < 0 || issuer.GetKeyUsage()?[KeyCertSign] == false)
            return "x509: certificate is not authorized to sign other certificates";
        return intermediatesBelow > intermediatesMax ? "x509: too many intermediates for path length constraint" : null;
    }

    private string? CheckValidity(ParsedCertificate certificate)
    {
        if (certificate.UnhandledCriticalExtension is { } oid)
            return $"x509: unhandled critical extension {oid}";
        (DateTime from, DateTime to) = certificate.Validity;
        if (_now >= from && _now <= to)
            return null;
        string bound = _now < from ? $"before {Format(from)}" : $"after {Format(to)}";
        return $"x509: certificate has expired or is not yet valid: current time {Format(_now)} is {bound}";
    }

    /// <summary>Checks the extended key usages and name constraints of a path that includes its anchor.</summary>
    private ChainError? CheckPath(ParsedCertificate[] path)
    {
        if (Array.Find(path, certificate => !AllowsPurpose(certificate)) is { } restricted)
            return Error(restricted, "x509: certificate specifies an incompatible key usage");
        for (int i = 1; i < path.Length; i++)
        {
            if (path[i].NameConstraints is not { } constraints)
                continue;
            foreach (ParsedCertificate below in path[..i])
            {
                _nameComparisons += (long)constraints.Count * below.AlternativeNames.Count;
                if (_nameComparisons > MaxNameComparisons)
                    return Error(below, "x509: too many names and name constraints");
                if (constraints.Check(below.AlternativeNames) is { } violation)
                {
                    const string Prefix = "x509: a root or intermediate certificate is not authorized to sign";
                    return Error(below, $"{Prefix} for this name: {violation}");
                }
            }
        }
        return null;
    }

    private bool AllowsPurpose(ParsedCertificate certificate) =>
        certificate.Purposes.Count == 0 || certificate.Purposes.Any(oid => oid.Id == _purpose || oid.Id == AnyPurpose);

    private static string? Algorithm(ParsedCertificate parsed) =>
        parsed.Certificate.SignatureAlgorithm.FriendlyName ?? parsed.SigAlgOid;

    private static string Format(DateTime time) => time.ToString("yyyy-MM-ddTHH:mm:ssZ", CultureInfo.InvariantCulture);

    private static ChainError? Error(ParsedCertificate parsed, string? reason) =>
        reason is null ? null : new ChainError(reason, parsed.Certificate);
}
