using System.Formats.Asn1;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Auth;
using EtcdNet.Runtime;

namespace EtcdNet.Tls;

/// <summary>A certificate that this member presents, with its private key and intermediate certificates.</summary>
internal sealed class Identity
{
    /// <summary>The object identifier of RSA keys.</summary>
    public const string RsaAlgorithm = "1.2.840.113549.1.1.1";

    private const string EcAlgorithm = "1.2.840.10045.2.1";

    private Identity(X509Certificate2 withKey, X509Certificate2[] certificates, int leaf)
    {
        var chain = new PresentedChain(withKey, [.. certificates.Where((_, i) => i != leaf)], WallClock.Now());
        (Context, Omitted) = (chain.CreateContext(), [.. chain.Omitted]);
        Expiries = [.. certificates.Select((each, i) => Expiry.Of(i == leaf ? Expiry.OwnKind : "chain", i, each))];
    }

    /// <summary>
    /// CA certificates of the file that some verifiers may need, but that are not sent, because .NET sends only one
    /// certification path.
    /// </summary>
    public IReadOnlyList<X509Certificate2> Omitted { get; }

    /// <summary>When each certificate of the file expires.</summary>
    public IReadOnlyList<Expiry> Expiries { get; }

    /// <summary>The certificate and its chain in the form that SslStream uses.</summary>
    public SslStreamCertificateContext Context { get; }

    /// <summary>
    /// Reads the certificate and key files, which may be the same file. The leaf is the certificate that matches the
    /// key, at any position in the file.
    /// </summary>
    /// <exception cref="TlsFileException">A file is unusable, or no certificate matches the key.</exception>
    public static Identity Read(string certFile, string keyFile)
    {
        X509Certificate2[] certificates = PemFile.ReadCertificates(certFile);
        byte[] key = PemFile.Read(keyFile, Pem.PrivateKey).Data;
        for (int i = 0; i < certificates.Length; i++)
        {
            if (TryJoin(certificates[i], key) is not { } joined)
                continue;
            RejectOtherKeys(certFile, certificates[i]);
            try
            {
                return new Identity(TlsKey.Prepare(joined), certificates, i);
            }
            catch (Exception error) when (error is CryptographicException or NotSupportedException)
            {
                throw new TlsFileException(certFile, $"the certificate cannot be used for TLS: {error.Message}");
            }
        }
        throw new TlsFileException(keyFile, UnsupportedKeyType(key) is { } type
            ? $"{type} keys are not supported by .NET's TLS; issue {certFile} for an RSA or ECDSA key instead"
            : $"the private key does not match the public key of {certFile}, or is damaged");
    }

    /// <summary>Names the algorithm of a PKCS#8 key, unless it is RSA or EC.</summary>
    private static string? UnsupportedKeyType(byte[] key)
    {
        try
        {
            AsnReader info = new AsnReader(key, AsnEncodingRules.BER).ReadSequence();
            info.ReadIntegerBytes();
            return info.ReadSequence().ReadObjectIdentifier() switch
            {
                RsaAlgorithm or EcAlgorithm => null,
                "1.3.101.112" => "Ed25519",
                "1.3.101.113" => "Ed448",
                "1.2.840.113549.1.1.10" => "RSA-PSS",
                "1.2.840.10040.4.1" => "DSA",
                var other => other,
            };
        }
        catch (AsnContentException)
        {
            return null;
        }
    }

    /// <summary>A certificate file may also have the key of its certificate, but no other key.</summary>
    private static void RejectOtherKeys(string certFile, X509Certificate2 leaf)
    {
        foreach (PemBlock key in PemFile.Read(certFile, Pem.Blocks).Where(static block => block.IsKey))
        {
            using X509Certificate2 joined = TryJoin(leaf, key.Data) ?? throw new TlsFileException(
                certFile, $"line {key.Line}: the private key is not that of the certificate; remove it");
        }
    }

    private static X509Certificate2? TryJoin(X509Certificate2 certificate, byte[] key)
    {
        try
        {
            switch (certificate.GetKeyAlgorithm())
            {
                case RsaAlgorithm:
                    using (RSA rsa = RSA.Create())
                    {
                        Import(rsa, key, static (rsa, key) => rsa.ImportRSAPrivateKey(key, out _));
                        return certificate.CopyWithPrivateKey(rsa);
                    }

                case EcAlgorithm:
                    using (ECDsa ec = ECDsa.Create())
                    {
                        Import(ec, key, static (ec, key) => ec.ImportECPrivateKey(key, out _));
                        return certificate.CopyWithPrivateKey(ec);
                    }

                default:
                    return null;
            }
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>
    /// Tries PKCS#8 and then the algorithm's legacy format, because PEM labels are not always correct.
    /// </summary>
    private static void Import<T>(T algorithm, byte[] key, Action<T, byte[]> importOlder)
        where T : AsymmetricAlgorithm
    {
        try
        {
            algorithm.ImportPkcs8PrivateKey(key, out _);
        }
        catch (CryptographicException)
        {
            importOlder(algorithm, key);
        }
    }
}
