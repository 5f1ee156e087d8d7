using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Host.Configuration;
using EtcdNet.Host.Tls;

namespace EtcdNet.Host.Client;

/// <summary>TLS towards another etcd, from the usual PEM files. Nothing is looked up elsewhere to judge a certificate.</summary>
internal static class ClientTls
{
    /// <summary>The settings of every connection.</summary>
    /// <exception cref="ConfigurationException">A file cannot be used; names the flag.</exception>
    public static SslClientAuthenticationOptions Load(ClientOptions options)
    {
        var tls = new SslClientAuthenticationOptions
        {
            EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
            CertificateChainPolicy = new X509ChainPolicy { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true },
        };
        if (options.TrustedCaFile.Length > 0)
        {
            tls.CertificateChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            tls.CertificateChainPolicy.CustomTrustStore.AddRange(ReadCertificates(options.FlagPrefix + "cacert", options.TrustedCaFile));
        }
        if (options.CertFile.Length > 0)
            tls.ClientCertificateContext = ReadIdentity(options);
        if (options.SkipVerify)
#pragma warning disable CA5359 // The user asked for it with --insecure-skip-tls-verify.
            tls.RemoteCertificateValidationCallback = static (_, _, _, _) => true;
#pragma warning restore CA5359
        return tls;
    }

    private static SslStreamCertificateContext ReadIdentity(ClientOptions options)
    {
        // Read separately first, so that an error names the right flag.
        ReadCertificates(options.FlagPrefix + "cert", options.CertFile);
        string flag = options.FlagPrefix + "key";
        return Read(flag, options.KeyFile, () => Identity.Read(options.CertFile, options.KeyFile).Context);
    }

    private static X509Certificate2Collection ReadCertificates(string flag, string path)
    {
        var certificates = new X509Certificate2Collection();
        Read(flag, path, () => certificates.ImportFromPemFile(path));
        return certificates.Count > 0 ? certificates : throw Unusable(flag, path, "it holds no certificate in PEM form");
    }

    private static void Read(string flag, string path, Action read) => Read(flag, path, () =>
    {
        read();
        return true;
    });

    private static T Read<T>(string flag, string path, Func<T> read)
    {
        try
        {
            return read();
        }
        catch (TlsFileException error)
        {
            throw Unusable(flag, path, error.Reason);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw Unusable(flag, path, error.Message);
        }
    }

    private static ConfigurationException Unusable(string flag, string path, string why) =>
        new($"--{flag} {path}: {why}");
}
