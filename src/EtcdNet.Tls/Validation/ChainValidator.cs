using System.Globalization;
using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Tls.Validation;

/// <summary>Why a chain was rejected.</summary>
/// <param name="Reason">The message. It starts with etcd's text where etcd has one.</param>
/// <param name="Certificate">The certificate that caused the error, which can be a CA.</param>
internal sealed record ChainError(string Reason, X509Certificate2 Certificate);

/// <summary>
/// Searches for a valid path from a certificate to a trusted one, with the rules of Go's crypto/x509 package, so that
/// a member accepts the same certificates as etcd.
/// </summary>
/// <remarks>
/// <see cref="X509Chain"/> cannot be configured to do this. It follows only one path, requires key identifiers to
/// match, does not check the dates of a trusted intermediate CA, applies DNS constraints to the common name, and
/// ignores policy constraints.
/// </remarks>
internal sealed class ChainValidator
{
    /// <summary>The maximum number of possible issuers that are tried for one certificate chain, as in Go.</summary>
    public const int MaxCandidates = 100;

    /// <summary>
    /// The maximum number of comparisons between names and name constraints while validating one certificate chain.
    /// </summary>
    public const int MaxNameComparisons = 250_000;

    private const string AnyPurpose = "2.5.29.37.0";
    private const string UnknownAuthority = "x509: certificate signed by unknown authority";

    private readonly List<ParsedCertificate> _path = [];
    private readonly CertificatePool _trusted;
    private readonly CertificatePool _intermediates;
    private readonly string _purpose;
    private readonly DateTime _now;
    private int _candidates;
    private long _nameComparisons;

    /// <summary>The first error in a path that reached a trusted certificate, which is the most useful one.</summary>
    private ChainError? _pathError;

    /// <summary>The first reason why a possible issuer could not be used.</summary>
    private ChainError? _issuerError;

    private ChainValidator(CertificatePool trusted, CertificatePool intermediates, string purpose, DateTime now) =>
        (_trusted, _intermediates, _purpose, _now) = (trusted, intermediates, purpose, now);

    /// <summary>Returns null if there is a valid path.</summary>
    /// <param name="certificate">The certificate of the remote side.</param>
    /// <param name="sent">The other certificates that the remote side sent, in any order.</param>
    /// <param name="trusted">The trust anchors. They do not have to be self-signed.</param>
    /// <param name="purpose">The OID of the required extended key usage.</param>
    /// <param name="now">The current time in UTC.</param>
    public static ChainError? Validate(
        X509Certificate2 certificate, IEnumerable<X509Certificate2> sent, CertificatePool trusted, string purpose,
        DateTime now)
    {
        ParsedCertificate[] received = [.. sent.Prepend(certificate).Select(static one => new ParsedCertificate(one))];
        foreach (ParsedCertificate one in received)
        {
            if (one.Defect is { } defect)
                return Error(one, defect);
            if (one.Key?.RsaBits > CertificateKey.MaxRemoteRsaBits)
                return Error(one, $"x509: RSA key is larger than {CertificateKey.MaxRemoteRsaBits} bits");
        }
        return new ChainValidator(trusted, new CertificatePool(received.Skip(1)), purpose, now).Validate(received[0]);
    }

    private ChainError? Validate(ParsedCertificate leaf)
    {
        if (Error(leaf, leaf.Key?.Problem ?? CheckValidity(leaf)) is { } error)
            return error;
        _path.Add(leaf);
        if (_trusted.Contains(leaf))
            return CheckPath();
        return TryExtendPath() ? null : _pathError ?? _issuerError ?? Error(leaf, UnknownAuthority);
    }

    /// <summary>Searches depth first, and tries trusted certificates before intermediate ones at each step.</summary>
    private bool TryExtendPath()
    {
        ParsedCertificate child = _path[^1];
        IEnumerable<(ParsedCertificate, bool)> candidates = _trusted.PossibleIssuersOf(child)
            .Select(static issuer => (issuer, true))
            .Concat(_intermediates.PossibleIssuersOf(child).Select(static issuer => (issuer, false)));
        foreach ((ParsedCertificate issuer, bool isTrusted) in candidates)
        {
            if (++_candidates > MaxCandidates)
            {
                _pathError ??= Error(_path[0], "x509: signature check attempts limit reached");
                return false;
            }
            if (!CanIssue(issuer, child, isTrusted))
                continue;
            _path.Add(issuer);
            if (isTrusted ? AcceptsPath() : TryExtendPath())
                return true;
            _path.RemoveAt(_path.Count - 1);
        }
        return false;
    }

    private bool CanIssue(ParsedCertificate issuer, ParsedCertificate child, bool isTrusted)
    {
        ChainError? error = Error(issuer, issuer.Defect ?? issuer.Key?.Problem);
        if (error is null)
        {
            if (_path.Exists(issuer.IsSameEntity))
                return false;
            if (child.Signature is not { IsSupported: true } signature)
                error = Error(child, $"x509: cannot verify signature: insecure algorithm {AlgorithmName(child)}");
            else if (issuer.Key is null || !signature.IsFrom(issuer.Key))
                return false;
            else
                error = Error(issuer, CheckIssuer(issuer, isTrusted) ?? CheckValidity(issuer));
        }
        _issuerError ??= error;
        return error is null;
    }

    private string? CheckIssuer(ParsedCertificate issuer, bool isTrusted)
    {
        // A version 1 certificate cannot declare itself a CA, so it counts as one only if it is trusted.
        bool isCa = issuer.IsCa || (isTrusted && !issuer.HasExtensionSupport);
        if (!isCa || !issuer.KeyUsageAllowsSigning)
            return "x509: certificate is not authorized to sign other certificates";
        return _path.Count - 1 > issuer.MaxPathLength
            ? "x509: too many intermediates for path length constraint"
            : null;
    }

    private string? CheckValidity(ParsedCertificate certificate)
    {
        if (certificate.UnhandledCriticalExtension is { } oid)
            return $"x509: unhandled critical extension {oid}";
        if (_now >= certificate.NotBefore && _now <= certificate.NotAfter)
            return null;
        string bound = _now < certificate.NotBefore
            ? $"before {Format(certificate.NotBefore)}"
            : $"after {Format(certificate.NotAfter)}";
        return $"x509: certificate has expired or is not yet valid: current time {Format(_now)} is {bound}";
    }

    private bool AcceptsPath()
    {
        ChainError? error = CheckPath();
        _pathError ??= error;
        return error is null;
    }

    /// <summary>Checks the rules that involve the whole path.</summary>
    private ChainError? CheckPath()
    {
        if (_path.Find(certificate => !AllowsPurpose(certificate)) is { } restricted)
            return Error(restricted, "x509: certificate specifies an incompatible key usage");
        if (!CertificatePolicies.AreSatisfied(_path))
            return Error(_path[0], "x509: no valid chains built: the certificate policies are not satisfied");
        for (int i = 1; i < _path.Count; i++)
        {
            if (_path[i].NameConstraints is not { } constraints)
                continue;
            foreach (ParsedCertificate below in _path.Take(i))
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
        certificate.Purposes.Count == 0 || certificate.Purposes.Any(oid => oid == _purpose || oid == AnyPurpose);

    private static string? AlgorithmName(ParsedCertificate parsed) =>
        parsed.Certificate.SignatureAlgorithm.FriendlyName ?? parsed.Certificate.SignatureAlgorithm.Value;

    private static string Format(DateTime time) => time.ToString("yyyy-MM-ddTHH:mm:ssZ", CultureInfo.InvariantCulture);

    private static ChainError? Error(ParsedCertificate parsed, string? reason) =>
        reason is null ? null : new ChainError(reason, parsed.Certificate);
}
