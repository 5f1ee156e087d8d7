using System.Security.Cryptography.X509Certificates;
using EtcdNet.Configuration.Options;
using EtcdNet.Tls.Validation;

namespace EtcdNet.Tls;

/// <summary>Finds client certificates that the peer port also accepts, where users and roles do not apply.</summary>
internal static class SharedTrust
{
    /// <summary>Returns whether clients and peers share a CA, and the peers' names are not restricted.</summary>
    public static bool Exists(EtcdOptions options)
    {
        (TlsOptions clients, TlsOptions peers) = (options.ClientTls, options.PeerTls);
        EtcdUrl[] clientUrls =
            [.. options.ListenClientUrls, .. options.ListenClientHttpUrls, .. options.ListenMetricsUrls];
        if (!clients.RequiresCertificate || !clientUrls.Any(static url => url.IsTls)
            || !peers.RequiresCertificate || !options.ListenPeerUrls.Any(static url => url.IsTls)
            || peers.AllowedCommonNames.Count > 0 || peers.AllowedHostNames.Count > 0)
            return false;
        X509Certificate2[] ofClients = Read(clients.TrustedCaFile), ofPeers = Read(peers.TrustedCaFile);
        // The chains in the member's own certificate files may hold the intermediates that link two CAs.
        string[] chains = [clients.CertFile, clients.ClientCertFile, peers.CertFile, peers.ClientCertFile];
        X509Certificate2[] known =
            [.. ofClients, .. ofPeers, .. chains.Where(path => path.Length > 0).SelectMany(Read)];
        // A CA file that cannot be read now, as during its replacement, may still be shared.
        return ofClients.Length == 0 || ofPeers.Length == 0
            || ofClients.Any(ca => LeadsTo(ca, ofPeers, known)) || ofPeers.Any(ca => LeadsTo(ca, ofClients, known));
    }

    /// <summary>
    /// Whether <c>ca</c> is one of the trusted CAs in <c>anchors</c>, or is signed by one of them, either directly or
    /// through the CAs in <c>known</c>.
    /// </summary>
    private static bool LeadsTo(X509Certificate2 ca, X509Certificate2[] anchors, X509Certificate2[] known)
    {
        List<X509Certificate2> reached = [ca];
        for (int i = 0; i < reached.Count; i++)
        {
            X509Certificate2 current = reached[i];
            if (anchors.Any(anchor => IsSameCa(anchor, current)))
                return true;
            // Follow the CA's issuers and also its renewed or cross-signed copies, which may have another issuer.
            X509Certificate2[] next =
                [.. known.Except(reached).Where(other => IsSameCa(other, current) || IsSignedBy(current, other))];
            reached.AddRange(next);
        }
        return false;
    }

    private static bool IsSameCa(X509Certificate2 one, X509Certificate2 other) =>
        one.Subject == other.Subject && one.GetPublicKey().SequenceEqual(other.GetPublicKey());

    /// <summary>
    /// Whether the issuer signed the certificate. Validity dates are ignored, because a CA that is not valid today
    /// becomes a risk once it is renewed.
    /// </summary>
    public static bool IsSignedBy(X509Certificate2 certificate, X509Certificate2 issuer) =>
        certificate.Issuer == issuer.Subject
        && ParsedCertificate.Parse(issuer, out _) is { } signer
        && ParsedCertificate.Parse(certificate, out _)?.IsSignedBy(signer) == true;

    /// <summary>Returns nothing for a file that cannot be used.</summary>
    private static X509Certificate2[] Read(string path)
    {
        try
        {
            return PemFile.ReadCertificates(path);
        }
        catch (TlsFileException)
        {
            return [];
        }
    }
}
