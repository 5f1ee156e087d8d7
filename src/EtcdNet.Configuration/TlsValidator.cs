using System.Security.Authentication;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>Checks, without reading any files, that the TLS settings fit the scheme of each listener.</summary>
internal static class TlsValidator
{
    /// <summary>Rejects invalid settings, and warns about settings that a plaintext listener ignores.</summary>
    /// <exception cref="ConfigurationException">
    /// The settings are invalid. The message is etcd's where one exists.
    /// </exception>
    public static void Validate(EtcdOptions options, ILogger log)
    {
        if (options.TlsVersions == SslProtocols.Tls13 && options.CipherSuites.Count > 0)
            throw new ConfigurationException("cipher suites cannot be configured when only TLS1.3 is enabled");
        CipherSuites.Check(options.CipherSuites, options.ListenClientUrls.Concat(options.ListenClientHttpUrls).Any(static url => url.IsTls));
        WarnAboutUnusedIdentity(options.ClientTls, "", log);
        WarnAboutUnusedIdentity(options.PeerTls, "peer-", log);
        CheckPeers(options, log);
        CheckClients(options, log);
    }

    private static void CheckPeers(EtcdOptions options, ILogger log)
    {
        CheckAuto(options.PeerTls, "peer", options.ListenPeerUrls, options.SelfSignedCertValidity, log);
        if (!options.PeerTls.IsEmpty)
            CheckFiles(options.PeerTls);
        foreach (EtcdUrl url in options.ListenPeerUrls)
        {
            if (!url.IsTls)
                WarnAboutPlaintext(options.PeerTls, "HTTP", "peer-", "peer-url", url, log);
            else if (options.PeerTls is { IsEmpty: true, Auto: false })
                throw new ConfigurationException($"cannot listen on TLS for {(url.IsUnix ? url.UnixPath : $"{url.Host}:{url.Port}")}: KeyFile and CertFile are not presented");
        }
    }

    private static void CheckClients(EtcdOptions options, ILogger log)
    {
        IReadOnlyList<EtcdUrl> clients = [.. options.ListenClientUrls, .. options.ListenClientHttpUrls];
        CheckAuto(options.ClientTls, "client", clients.Concat(options.ListenMetricsUrls), options.SelfSignedCertValidity, log);
        foreach (EtcdUrl url in clients)
        {
            if (!url.IsTls)
                WarnAboutPlaintext(options.ClientTls, "http or unix", "", "client-url", url, log);
            else if (options.ClientTls is { IsEmpty: true, Auto: false })
                throw new ConfigurationException($"TLS key/cert (--cert-file, --key-file) must be provided for client url {url} with HTTPS scheme");
        }
        bool isMetricsSecure = options.ListenMetricsUrls.Any(static url => url.IsTls);
        if (isMetricsSecure && options.ClientTls is { IsEmpty: true, Auto: false })
            throw new ConfigurationException("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url");
        if (!options.ClientTls.IsEmpty && (isMetricsSecure || clients.Any(static url => url.IsTls)))
            CheckFiles(options.ClientTls);
    }

    private static void CheckFiles(TlsOptions tls)
    {
        if (tls.KeyFile.Length == 0 || tls.CertFile.Length == 0)
            throw new ConfigurationException($"KeyFile and CertFile must both be present[key: {tls.KeyFile}, cert: {tls.CertFile}]");
        if ($"{tls.CertFile}{tls.KeyFile}{tls.ClientKeyFile}".Contains("-----BEGIN", StringComparison.Ordinal))
            throw new ConfigurationException("cert-file and key-file take the paths of PEM files, not their contents");
        if (tls.ClientKeyFile.Length == 0 != (tls.ClientCertFile.Length == 0))
            throw new ConfigurationException($"ClientKeyFile and ClientCertFile must both be present or both absent: key: {tls.ClientKeyFile}, cert: {tls.ClientCertFile}]");
        if (tls.AllowedCommonNames.Count > 0 && tls.AllowedHostNames.Count > 0)
            throw new ConfigurationException($"AllowedCNs and AllowedHostnames are mutually exclusive (cns=[{Quoted(tls.AllowedCommonNames)}], hostnames=[{Quoted(tls.AllowedHostNames)}])");
    }

    /// <summary>
    /// Rejects auto TLS combined with settings that verify client certificates. etcd ignores those settings in that
    /// case, and accepts any client even though a certificate was required.
    /// </summary>
    private static void CheckAuto(TlsOptions tls, string kind, IEnumerable<EtcdUrl> urls, long years, ILogger log)
    {
        if (!tls.Auto)
            return;
        if (!tls.IsEmpty)
            log.Warning($"ignoring {kind} auto TLS since certs given");
        else if (years == 0)
            throw new ConfigurationException("selfSignedCertValidity is invalid,it should be greater than 0");
        else if (urls.Any(static url => url.IsTls) && (tls.RequiresCertificate || tls.CrlFile.Length + tls.AllowedCommonNames.Count + tls.AllowedHostNames.Count > 0))
            throw new ConfigurationException(
                $"remote certificates cannot be verified with {kind} auto TLS: give a certificate, or remove the "
                + "settings for trusted CAs, client certificates, allowed names and revocation");
    }

    private static void WarnAboutPlaintext(TlsOptions tls, string scheme, string prefix, string field, EtcdUrl url, ILogger log)
    {
        if (!tls.IsEmpty)
            log.With((field, url.Text)).Warning($"scheme is {scheme} while key and cert files are present; ignoring key and cert files");
        if (tls.ClientCertAuth)
            log.With((field, url.Text)).Warning($"scheme is {scheme} while --{prefix}client-cert-auth is enabled; ignoring client cert auth for this URL");
        else if (tls.TrustedCaFile.Length > 0)
            log.With((field, url.Text)).Warning(
                $"scheme is {scheme} while --{prefix}trusted-ca-file is given; no certificate is required for this "
                + "URL");
    }

    private static void WarnAboutUnusedIdentity(TlsOptions tls, string prefix, ILogger log)
    {
        if (tls.IsEmpty && tls.ClientCertFile.Length + tls.ClientKeyFile.Length > 0)
            log.Warning($"--{prefix}client-cert-file and --{prefix}client-key-file have no effect without --{prefix}cert-file and --{prefix}key-file");
    }

    private static string Quoted(IEnumerable<string> names) => string.Join(' ', names.Select(static name => $"\"{name}\""));
}
