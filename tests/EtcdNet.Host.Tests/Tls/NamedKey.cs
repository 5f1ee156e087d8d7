using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>A subject and its key, for which any number of certificates can be issued.</summary>
internal sealed class NamedKey(string name, AsymmetricAlgorithm? key = null)
{
    private readonly AsymmetricAlgorithm _key = key ?? ECDsa.Create(ECCurve.NamedCurves.nistP256);

    /// <summary>The distinguished name.</summary>
    public X500DistinguishedName Name { get; } = new($"CN={name}");

    /// <summary>Issues a certificate for a subject, which may be this one.</summary>
    /// <param name="subject">The subject and its key.</param>
    /// <param name="days">Days until it expires; negative for an expired one.</param>
    /// <param name="keyId">The subject key identifier; by default the hash of the key.</param>
    /// <param name="usage">The key usage; by default that of a CA.</param>
    public X509Certificate2 Sign(
        NamedKey subject, int days = 100, string? keyId = null,
        X509KeyUsageFlags usage = X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.DigitalSignature)
    {
        var request = new CertificateRequest(subject.Name, new PublicKey(subject._key), HashAlgorithmName.SHA256);
        bool isCa = usage.HasFlag(X509KeyUsageFlags.KeyCertSign);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isCa, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(usage, true));
        request.CertificateExtensions.Add(keyId is null ? subject.KeyId() : new(keyId, critical: false));
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(KeyId()));
        X509SignatureGenerator signer = _key is RSA rsa
            ? X509SignatureGenerator.CreateForRSA(rsa, RSASignaturePadding.Pkcs1)
            : X509SignatureGenerator.CreateForECDsa((ECDsa)_key);
        DateTimeOffset now = DateTimeOffset.UtcNow;
        byte[] serial = [1, .. RandomNumberGenerator.GetBytes(8)];
        return request.Create(Name, signer, now.AddDays(-100), now.AddDays(days), serial);
    }

    /// <summary>Writes the certificates and then this private key into one file, and returns its path.</summary>
    public string Write(string path, params IEnumerable<X509Certificate2> certificates)
    {
        IEnumerable<string> blocks = certificates.Select(static certificate => certificate.ExportCertificatePem());
        File.WriteAllLines(path, [.. blocks, _key.ExportPkcs8PrivateKeyPem()]);
        return path;
    }

    private X509SubjectKeyIdentifierExtension KeyId() => new(new PublicKey(_key), critical: false);
}
