using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Runtime;
using EtcdNet.Tls;

namespace EtcdNet.CommandClient;

/// <summary>Loads a client's TLS settings from PEM files. Certificate validation never uses the network.</summary>
internal static class ClientTls
{
    /// <summary>Returns the TLS settings for all connections.</summary>
    /// <exception cref="ConfigurationException">A file is unusable. The message names the flag.</exception>
    public static SslClientAuthenticationOptions Load(ClientOptions options)
    {
        var tls = new SslClientAuthenticationOptions
        {
            EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
            // Disable resumption, because a resumed session does not include the server's intermediate certificates.
            AllowTlsResume = false,
            CertificateChainPolicy = OfflineChainPolicy.Create(),
        };
        TrustStore? trusted = options.TrustedCaFile.Length > 0
            ? Read(options.FlagPrefix + "cacert", options.TrustedCaFile, TrustStore.Read)
            : null;
        if (options.CertFile.Length > 0)
            tls.ClientCertificateContext = ReadIdentity(options);
        tls.RemoteCertificateValidationCallback = (connection, certificate, chain, _) => options.SkipVerify
            || VerifyServer(options.ServerName ?? ((SslStream)connection).TargetHostName, certificate, chain, trusted);
        return tls;
    }

    /// <summary>
    /// Says why the client's certificate is not valid now, or returns null. It explains a failure, but is not a reason
    /// not to try: the server may not ask for a certificate, or its clock may be the right one.
    /// </summary>
    public static string? FindDateError(ClientOptions options)
    {
        try
        {
            X509Certificate2 own = ReadIdentity(options).TargetCertificate;
            (DateTime from, DateTime to) = (own.NotBefore.ToUniversalTime(), own.NotAfter.ToUniversalTime());
            DateTime now = WallClock.Now().UtcDateTime;
            return now > to ? $"expired at {to:s}Z. Renew it"
                : now < from ? $"is not valid before {from:s}Z. Check the clocks"
                : null;
        }
        catch (ConfigurationException)
        {
            // The files have changed since the command loaded them.
            return null;
        }
    }

    /// <summary>
    /// Verifies the server's certificate chain and host name as etcdctl does. Throws instead of returning false, so
    /// that the user sees the reason.
    /// </summary>
    private static bool VerifyServer(string host, X509Certificate? shown, X509Chain? chain, TrustStore? trusted)
    {
        if (shown is not X509Certificate2 certificate)
            throw new AuthenticationException("tls: server didn't provide a certificate");
        X509Certificate2Collection sent = CertificateChain.Sent(chain);
        Refusal? refusal = CertificateChain.Judge(certificate, sent, trusted, CertificateChain.ServerPurpose);
        if (refusal is null && !CertificateNames.Covers(certificate, host))
            refusal = new Refusal(CertificateNames.DescribeMismatch(certificate, host), certificate);
        return refusal is null ? true : throw new AuthenticationException(refusal.ToString());
    }

    private static SslStreamCertificateContext ReadIdentity(ClientOptions options)
    {
        // Read the certificate alone first, so that an error in it names the cert flag instead of the key flag.
        Read(options.FlagPrefix + "cert", options.CertFile, PemFile.ReadCertificates);
        string flag = options.FlagPrefix + "key";
        return Read(flag, options.KeyFile, key => Identity.Read(options.CertFile, key).Context);
    }

    private static T Read<T>(string flag, string path, Func<string, T> read)
    {
        try
        {
            return read(path);
        }
        catch (TlsFileException error)
        {
            // An error in the certificate file can also appear when it is read with its key.
            throw Unusable(flag, path, error.Message.Contains(path, StringComparison.Ordinal)
                ? error.Reason
                : error.Message);
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw Unusable(flag, path, error.Message);
        }
    }

    private static ConfigurationException Unusable(string flag, string path, string why) =>
        new($"--{flag} {path}: {why}");
}
