using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Configuration.Options;
using EtcdNet.Peer.Transport;
using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>
/// The TLS settings for either clients or peers: which certificate this member presents and which ones it accepts.
/// Every handshake uses the current contents of the files.
/// </summary>
internal sealed class TransportSecurity
{
    private readonly ReloadedFiles<Identity>? _identity;
    private readonly ReloadedFiles<Identity>? _callerIdentity;
    private readonly ReloadedFiles<TrustStore>? _trusted;
    private readonly ReloadedFiles<RevocationList>? _revoked;
    private readonly RevocableConnections? _connections;
    private readonly CipherSuitesPolicy? _cipherSuites;
    private readonly SslProtocols _versions;
    private readonly bool _isSelfSigned;

    /// <summary>Reads all files.</summary>
    /// <param name="options">The settings, including the paths of a <see cref="SelfSignedCertificate"/>.</param>
    /// <param name="versions">The enabled TLS versions.</param>
    /// <param name="cipherSuites">The result of <see cref="CipherSuites.Policy"/>.</param>
    /// <param name="log">Receives a line for every reload.</param>
    /// <param name="roles">The roles in which the certificates are tested with a handshake.</param>
    /// <param name="time">The clock that checks open connections for revocations.</param>
    /// <exception cref="TlsFileException">A file is unusable.</exception>
    public TransportSecurity(
        TlsOptions options, SslProtocols versions, CipherSuitesPolicy? cipherSuites, ILogger log,
        TlsRoles roles = TlsRoles.None, TimeProvider? time = null)
    {
        (Options, _versions, _cipherSuites, _isSelfSigned) = (options, versions, cipherSuites, options.Auto);
        // A certificate that is unusable as a client certificate is an error only if this member requires client
        // certificates itself. Its peers are assumed to have the same configuration.
        TlsRoles required = roles.HasFlag(TlsRoles.Server) && options.RequiresCertificate ? roles : TlsRoles.Server;
        var check = new HandshakeCheck(versions, cipherSuites, required, log.ForContext<HandshakeCheck>());
        // Ignore a client certificate that has no key file. If TLS is in use, that configuration is rejected elsewhere.
        string callerCertFile = options.ClientKeyFile.Length > 0 ? options.ClientCertFile : "";
        TlsRoles mainRoles = callerCertFile.Length == 0 ? roles : roles & TlsRoles.Server;
        _identity = Watch(
            options.CertFile, [options.CertFile, options.KeyFile],
            () => check.Read(options.CertFile, options.KeyFile, mainRoles));
        _callerIdentity = Watch(
            callerCertFile, [callerCertFile, options.ClientKeyFile],
            () => check.Read(callerCertFile, options.ClientKeyFile, roles & TlsRoles.Client)) ?? _identity;
        _trusted = Watch(options.TrustedCaFile, [options.TrustedCaFile], () => TrustStore.Read(options.TrustedCaFile));
        _revoked = Watch(options.CrlFile, [options.CrlFile], () => RevocationList.Read(options.CrlFile));
        if (_revoked is not null)
            _connections = new(_revoked, time ?? FailureScope.Clock, log.ForContext<RevocableConnections>());

        ReloadedFiles<T>? Watch<T>(string isGiven, string[] files, Func<T> read)
            where T : class => isGiven.Length > 0 ? new ReloadedFiles<T>(files, read, log.ForContext<TransportSecurity>()) : null;
    }

    /// <summary>The client or peer section of the configuration.</summary>
    public TlsOptions Options { get; }

    /// <summary>The certificate for incoming connections, or null.</summary>
    public X509Certificate2? Certificate => _identity?.Current.Context.TargetCertificate;

    /// <summary>The certificate for outgoing connections, or null. Every reload yields a new object.</summary>
    public SslStreamCertificateContext? CallerCertificate => _callerIdentity?.Current.Context;

    /// <summary>The trusted CAs; null if there is no such file.</summary>
    public ReloadedFiles<TrustStore>? Trusted => _trusted;

    /// <summary>The revocation list; null if there is no such file.</summary>
    public ReloadedFiles<RevocationList>? Revoked => _revoked;

    /// <summary>Returns the flag of the revocation list in the section whose flags have a prefix.</summary>
    public static string CrlFlag(string prefix) => (prefix == "" ? "client-" : prefix) + "crl-file";

    /// <summary>Returns why the trusted CAs reject the certificate for outgoing connections, or null.</summary>
    public Refusal? JudgeOwnCertificate() => CallerCertificate is { } own && _trusted is not null
        ? CertificateChain.Judge(
            own.TargetCertificate, [.. own.IntermediateCertificates], _trusted.Current, CertificateChain.ClientPurpose)
        : null;

    /// <summary>Returns the loaded files, for monitoring their expiry.</summary>
    /// <param name="prefix">The prefix of the section's flags: empty or <c>peer-</c>.</param>
    public IEnumerable<ExpiringFile> ExpiringFiles(string prefix) =>
    [
        .. ExpiringFile.Of(
            prefix + (_isSelfSigned ? "auto-tls" : "cert-file"), Options.CertFile, _identity, static own =>
                own.Expiries),
        .. ExpiringFile.Of(
            prefix + "client-cert-file", Options.ClientCertFile, _callerIdentity == _identity ? null : _callerIdentity,
            static own => own.Expiries),
        .. ExpiringFile.Of(
            prefix + "trusted-ca-file", Options.TrustedCaFile, _trusted,
            static trusted => trusted.All.Select(Expiry.OfCa)),
        .. ExpiringFile.Of(CrlFlag(prefix), Options.CrlFile, _revoked, static crl => crl.Expiries),
    ];

    /// <summary>Creates the settings for one incoming connection.</summary>
    /// <param name="protocols">The ALPN protocols to offer.</param>
    /// <param name="judged">
    /// Receives the reason to reject the client's certificate, or null if it is accepted. Not called if no certificate
    /// is required.
    /// </param>
    /// <param name="expired">Receives a certificate that is rejected only because it has expired lately.</param>
    public SslServerAuthenticationOptions ForCaller(
        List<SslApplicationProtocol> protocols, Action<Refusal?> judged, Action<X509Certificate2> expired) => new()
        {
            ServerCertificateContext = _identity!.Current.Context,
            ApplicationProtocols = protocols,
            EnabledSslProtocols = _versions,
            CipherSuitesPolicy = _cipherSuites,
            AllowRenegotiation = false,
            // A resumed session could outlive its CA or a revocation, and it lacks the client's intermediate certificates.
            AllowTlsResume = !Options.RequiresCertificate,
            ClientCertificateRequired = Options.RequiresCertificate,
            CertificateChainPolicy = OfflineChainPolicy.Create(),
            RemoteCertificateValidationCallback = !Options.RequiresCertificate ? null : (tls, certificate, chain, _) =>
            {
                Refusal? refusal = certificate is X509Certificate2 shown
                    ? Judge(tls, shown, chain, CertificateChain.ClientPurpose)
                    : new Refusal("tls: client didn't provide a certificate", null);
                if (refusal is not null && certificate is X509Certificate2 refused && HasOnlyExpired(refused, chain))
                    expired(refused);
                judged(refusal);
                return refusal is null;
            },
        };

    /// <summary>Creates the settings for an outgoing connection, with the current certificate.</summary>
    /// <param name="otherName">A name to accept in addition to the dialled host; empty for none.</param>
    public SslClientAuthenticationOptions ForServer(string otherName = "") => new()
    {
        ClientCertificateContext = CallerCertificate,
        EnabledSslProtocols = _versions,
        CipherSuitesPolicy = _cipherSuites,
        AllowTlsResume = false,
        CertificateChainPolicy = OfflineChainPolicy.Create(),
        RemoteCertificateValidationCallback = (connection, certificate, chain, _) =>
            ValidateServer((SslStream)connection, otherName, certificate as X509Certificate2, chain) is { } refusal
                // An exception is the only way to pass the reason to the dialler.
                ? throw new AuthenticationException(refusal.ToString())
                : true,
    };

    private Refusal? ValidateServer(SslStream tls, string otherName, X509Certificate2? certificate, X509Chain? chain)
    {
        string host = tls.TargetHostName;
        if (certificate is null)
            return new Refusal("tls: server didn't provide a certificate", null);
        // With auto-TLS, a member has no way to verify the certificates of its peers.
        if (_isSelfSigned)
            return null;
        if (Judge(tls, certificate, chain, CertificateChain.ServerPurpose) is { } refusal)
            return refusal;
        return CertificateNames.Covers(certificate, host) || (otherName.Length > 0 && CertificateNames.Covers(certificate, otherName))
            ? null
            : new Refusal(CertificateNames.DescribeMismatch(certificate, host), certificate);
    }

    private bool HasOnlyExpired(X509Certificate2 certificate, X509Chain? chain)
    {
        DateTime end = certificate.NotAfter.ToUniversalTime();
        TimeSpan age = WallClock.Between(end, WallClock.Now());
        return age > TimeSpan.Zero && age < Expiry.Notice
            && Judge(tls: null, certificate, chain, CertificateChain.ClientPurpose, end) is null;
    }

    /// <summary>Checks the chain (CA, validity and key usage), then the allowed names, then revocation.</summary>
    private Refusal? Judge(
        object? tls, X509Certificate2 certificate, X509Chain? chain, string purpose, DateTime? at = null)
    {
        X509Certificate2Collection sent = CertificateChain.Sent(chain);
        if (CertificateChain.Judge(certificate, sent, _trusted?.Current, purpose, at) is { } refusal)
            return refusal;
        if (!IsAllowed(certificate))
            return new Refusal("client certificate authentication failed", certificate);
        if (tls is AbortableSslStream connection)
            _connections?.Add(connection, certificate, sent);
        return _revoked?.Current is { } revoked && sent.Prepend(certificate).FirstOrDefault(revoked.Has) is { } found
            ? new Refusal($"transport: certificate serial {found.SerialNumber.ToLowerInvariant()} revoked", found)
            : null;
    }

    private bool IsAllowed(X509Certificate2 certificate) =>
        (Options.AllowedCommonNames.Count == 0 || Options.AllowedCommonNames.Contains(CertificateNames.CommonName(certificate)))
        && (Options.AllowedHostNames.Count == 0 || Options.AllowedHostNames.Any(name => CertificateNames.Covers(certificate, name)));
}
