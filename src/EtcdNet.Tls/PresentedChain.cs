using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Tls;

/// <summary>
/// Selects the certificates that are sent after the leaf. etcd sends the whole file, but .NET sends only one path that
/// its chain builder can follow, and that path ends at the first self-signed certificate. This class therefore leaves
/// out self-signed certificates, which a verifier must already have, and selects the path that reaches the most CAs.
/// </summary>
internal sealed class PresentedChain
{
    /// <summary>Limits the search in files with many cross-certificates. Go has the same limit.</summary>
    private const int LinkChecksMax = 100;

    private readonly X509Certificate2[] _candidates;
    private readonly DateTimeOffset _now;
    private X509Certificate2[] _path;
    private int _linkChecks;

    /// <param name="leaf">The certificate of the private key.</param>
    /// <param name="others">The other certificates of the file, in file order.</param>
    /// <param name="now">Certificates that are valid at this time are preferred.</param>
    public PresentedChain(X509Certificate2 leaf, IReadOnlyList<X509Certificate2> others, DateTimeOffset now)
    {
        (_path, _now) = ([leaf], now);
        X509Certificate2[] roots = [.. others.Where(IsSelfSigned)];
        _candidates =
        [
            .. others.Where(other => !roots.Any(root => ReferenceEquals(root, other)))
                // One weak certificate in the chain makes OpenSSL fail every handshake. Leave it out if the file also
                // has a self-signed certificate with the same subject, which makes it optional.
                .Where(other => CertificateWeakness.Of(other) is null
                    || !roots.Any(root => SameName(root.Subject, other.Subject)))
                .GroupBy(IssuerOf)
                .SelectMany(static renewals => renewals.OrderByDescending(static other => other.NotAfter))
                .OrderByDescending(IsValid),
        ];
        if (!IsSelfSigned(leaf))
            Extend(_path);
    }

    /// <summary>
    /// Valid CA certificates of the file that lead to a CA that the selected path does not reach. They cannot be sent,
    /// because .NET sends only one path.
    /// </summary>
    public IEnumerable<X509Certificate2> Omitted => _candidates.Where(candidate =>
        IsValid(candidate)
        && !Issuers(_path).Contains(IssuerOf(candidate))
        && _path.Any(sent => SameName(sent.Issuer, candidate.Subject)));

    /// <summary>Creates the context that makes a TLS connection send the selected path.</summary>
    public SslStreamCertificateContext CreateContext()
    {
        X509Certificate2Collection issuers = [.. _path[1..]];
        // Without a custom trust list, .NET would end the path early at a CA that the system trusts. This list has no
        // self-signed certificate, so it does not make any CA trusted.
        SslCertificateTrust? trust = issuers.Count > 0 ? SslCertificateTrust.CreateForX509Collection(issuers) : null;
        return SslStreamCertificateContext.Create(_path[0], issuers, offline: true, trust);
    }

    private void Extend(X509Certificate2[] path)
    {
        if (ReachesMore(path))
            _path = path;
        HashSet<string> reached = Issuers(path);
        foreach (X509Certificate2 issuer in _candidates)
        {
            // CAs can cross-sign each other. To avoid a cycle, skip a certificate issued by a CA that the path has
            // already reached.
            if (!SameName(path[^1].Issuer, issuer.Subject) || reached.Contains(IssuerOf(issuer)))
                continue;
            if (++_linkChecks > LinkChecksMax)
                return;
            if (IsIssuedBy(path[^1], issuer))
                Extend([.. path, issuer]);
        }
    }

    /// <summary>
    /// Whether a path reaches every CA that the best path so far reaches, and at least one more. CAs reached through
    /// currently valid certificates are compared first, and the others break a tie.
    /// </summary>
    private bool ReachesMore(X509Certificate2[] path)
    {
        (HashSet<string> reached, HashSet<string> best) = (ValidIssuers(path), ValidIssuers(_path));
        return reached.SetEquals(best)
            ? Issuers(path).IsProperSupersetOf(Issuers(_path))
            : reached.IsSupersetOf(best);
    }

    private HashSet<string> ValidIssuers(X509Certificate2[] path) =>
        Issuers(path.TakeWhile((certificate, index) => index == 0 || IsValid(certificate)));

    private bool IsValid(X509Certificate2 certificate) =>
        certificate.NotBefore.ToUniversalTime() <= _now.UtcDateTime
        && _now.UtcDateTime <= certificate.NotAfter.ToUniversalTime();

    private static HashSet<string> Issuers(IEnumerable<X509Certificate2> path) => [.. path.Select(IssuerOf)];

    /// <summary>Identifies the issuing CA. The key identifier distinguishes CAs that have the same name.</summary>
    private static string IssuerOf(X509Certificate2 certificate) =>
        $"{certificate.Issuer}/{Convert.ToHexString(AuthorityKeyId(certificate))}";

    private static ReadOnlySpan<byte> AuthorityKeyId(X509Certificate2 certificate)
    {
        try
        {
            var extension = certificate.Extensions.OfType<X509AuthorityKeyIdentifierExtension>().FirstOrDefault();
            return extension?.KeyIdentifier is { } identifier ? identifier.Span : default;
        }
        catch (CryptographicException)
        {
            return default;
        }
    }

    private static bool SameName(string first, string second) =>
        first.Equals(second, StringComparison.OrdinalIgnoreCase);

    private static bool IsSelfSigned(X509Certificate2 certificate)
    {
        if (!SameName(certificate.Subject, certificate.Issuer))
            return false;
        using X509Chain? chain = TryBuild(certificate, []);
        return chain is null || !Has(chain.ChainStatus, X509ChainStatusFlags.PartialChain);
    }

    /// <summary>Asks the chain builder, which also compares key identifiers, whether it would follow a link.</summary>
    private static bool IsIssuedBy(X509Certificate2 certificate, X509Certificate2 issuer)
    {
        using X509Chain? chain = TryBuild(certificate, [issuer]);
        return chain is { ChainElements: [var child, var parent, ..] }
            && parent.Certificate.RawDataMemory.Span.SequenceEqual(issuer.RawDataMemory.Span)
            && !Has(child.ChainElementStatus, X509ChainStatusFlags.NotSignatureValid);
    }

    private static bool Has(X509ChainStatus[] statuses, X509ChainStatusFlags flag) =>
        statuses.Any(status => status.Status.HasFlag(flag));

    /// <summary>Returns null for a certificate that the platform cannot process.</summary>
    private static X509Chain? TryBuild(X509Certificate2 certificate, X509Certificate2Collection others)
    {
        var chain = new X509Chain { ChainPolicy = OfflineChainPolicy.Create() };
        chain.ChainPolicy.ExtraStore.AddRange(others);
        try
        {
            chain.Build(certificate);
            return chain;
        }
        catch (CryptographicException)
        {
            chain.Dispose();
            return null;
        }
    }
}
