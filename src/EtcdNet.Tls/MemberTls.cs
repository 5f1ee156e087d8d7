using System.Net.Security;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Storage.Disk;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>The TLS configuration of a member: the settings for each kind of listener and for dialling peers.</summary>
internal sealed class MemberTls
{
    private readonly TransportSecurity _peers;
    private readonly string _domain;
    private volatile bool _requiresDomain;

    private MemberTls(EtcdOptions options, TransportSecurity clients, TransportSecurity peers, TimeProvider time, ILogger log)
    {
        _peers = peers;
        Ports = [("", clients), ("peer-", peers)];
        Files = [.. Ports.SelectMany(static port => port.Security.ExpiringFiles(port.Prefix))];
        // Members discovered through DNS may have certificates for the domain instead of their host names.
        _domain = peers.Options.TrustedCaFile.Length == 0 ? options.DiscoverySrv.TrimEnd('.') : "";
        var resolver = new SystemResolver();
        var refusedClients = new RejectionLogger("rejected connection on client endpoint", time, log.ForContext<TlsListener>());
        var refusedPeers =
            new RejectionLogger("rejected connection on peer endpoint", time, log.ForContext<TlsListener>());
        Callers = new ClientCertificates(time);
        Clients = ForClients(comparesAddress: false);
        Metrics = ForClients(!clients.Options.SkipClientSanVerification);
        var listener = new TlsListener(peers, !peers.Options.SkipClientSanVerification, refusedPeers, resolver, time);
        Peers = listen =>
        {
            // The streams between members are HTTP/1.1.
            listen.Protocols = HttpProtocols.Http1;
            listener.Secure(listen);
        };

        Action<ListenOptions> ForClients(bool comparesAddress) =>
            new TlsListener(clients, comparesAddress, refusedClients, resolver, time) { Callers = Callers }.Secure;
    }

    /// <summary>The settings for clients and for peers, each with the prefix of its flags.</summary>
    public IReadOnlyList<(string Prefix, TransportSecurity Security)> Ports { get; }

    /// <summary>All loaded files of certificates and CRLs.</summary>
    public IReadOnlyList<ExpiringFile> Files { get; }

    /// <summary>The certificates that clients use on the client and metrics listeners.</summary>
    public ClientCertificates Callers { get; }

    /// <summary>Adds TLS to a client listener.</summary>
    public Action<ListenOptions> Clients { get; }

    /// <summary>
    /// Adds TLS to a metrics and health listener. As in etcd, it checks the caller's address against its certificate,
    /// which client listeners do not.
    /// </summary>
    public Action<ListenOptions> Metrics { get; }

    /// <summary>Adds TLS to a peer listener.</summary>
    public Action<ListenOptions> Peers { get; }

    /// <summary>Sets what is called after trusted CAs or a revocation list were reloaded.</summary>
    public void OnTrustChanged(Action? changed)
    {
        foreach ((_, TransportSecurity port) in Ports)
        {
            port.Trusted?.Changed = changed;
            port.Revoked?.Changed = changed;
        }
    }

    /// <summary>
    /// Returns why callers that verify host names can use none of a port's URLs, or null if they can use one.
    /// </summary>
    public string? FindWrongHost(TransportSecurity port, IReadOnlyList<EtcdUrl> urls)
    {
        if (port is not { Options.Auto: false, Certificate: { } own } || urls.Count == 0
            || (port == _peers && _domain.Length > 0 && CertificateNames.Covers(own, _domain)))
            return null;
        // Callers replace an unspecified address with one that the member does not know.
        return urls.Any(url => !url.IsTls || url.IsUnix || url.Host is "" or "0.0.0.0" or "::"
            || CertificateNames.Covers(own, url.Host))
            ? null
            : CertificateNames.DescribeMismatch(own, urls[0].Host);
    }

    /// <summary>Creates the TLS settings for one connection to a peer.</summary>
    public SslClientAuthenticationOptions ForPeer()
    {
        SslClientAuthenticationOptions settings = _peers.ForServer(_domain);
        if (_requiresDomain)
            settings.TargetHost = _domain;
        return settings;
    }

    /// <summary>
    /// Without a CA file, requires the certificates of peers to be valid for the discovery domain, as etcd does.
    /// A forged SRV record could otherwise name any host that has a certificate from a public CA.
    /// </summary>
    public void RequireDiscoveryDomain() => _requiresDomain = _domain.Length > 0;

    /// <summary>Reads all files, and generates self-signed certificates where they are requested.</summary>
    /// <exception cref="ConfigurationException">A file cannot be used.</exception>
    public static MemberTls Load(EtcdOptions options, TimeProvider time, ILogger log)
    {
        CipherSuitesPolicy? suites = CipherSuites.Policy(options.CipherSuites, log.ForContext<MemberTls>());
        IReadOnlyList<EtcdUrl> clientUrls = [.. options.ListenClientUrls, .. options.ListenClientHttpUrls, .. options.ListenMetricsUrls];
        try
        {
            TransportSecurity peers = Read(options.PeerTls, "peer", options.ListenPeerUrls, TlsRoles.Client);
            // Without a TLS listener, the client files are ignored and need not exist.
            TransportSecurity clients = Read(clientUrls.Any(static url => url.IsTls) ? options.ClientTls : new TlsOptions(), "client", clientUrls);
            return new MemberTls(options, clients, peers, time, log);
        }
        catch (Exception error) when (error is TlsFileException or IOException or UnauthorizedAccessException)
        {
            throw new ConfigurationException(error.Message) { LogMessage = "cannot use the files for TLS", IsFatal = true };
        }

        TransportSecurity Read(TlsOptions section, string kind, IReadOnlyList<EtcdUrl> urls, TlsRoles roles = default)
        {
            ILogger line = log.ForContext<MemberTls>();
            TlsOptions files = section with { Auto = section.Auto && section.IsEmpty };
            // As in etcd, a separate client certificate is used only if a server certificate is configured too.
            if (section.IsEmpty)
                files = files with { ClientCertFile = "", ClientKeyFile = "" };
            if (files.Auto)
            {
                (string cert, string key) = SelfSignedCertificate.Provide(
                    FileDisk.Create(), Path.Combine(options.DataDir, "fixtures", kind),
                    urls.Where(static url => !url.IsUnix).Select(static url => url.Host),
                    options.SelfSignedCertValidity, time, line);
                files = files with { CertFile = cert, KeyFile = key };
            }
            if (!files.IsEmpty)
            {
                line.With(
                        ("cert", files.CertFile), ("key", files.KeyFile), ("trusted-ca", files.TrustedCaFile), ("client-cert-auth", files.ClientCertAuth),
                        ("crl-file", files.CrlFile), ("cipher-suites", options.CipherSuites.ToArray()))
                    .Information($"starting with {kind} TLS");
            }
            if (urls.Any(static url => url.IsTls))
                roles |= TlsRoles.Server;
            return new TransportSecurity(files, options.TlsVersions, suites, log, roles);
        }
    }
}
