using System.Net;
using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Certificates;

/// <summary>
/// A test CA that writes its own certificate and the certificates that it issues as PEM files in a temporary directory.
/// </summary>
public sealed class TestCertificates : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly X509Certificate2 _authority;
    private readonly string _chain;
    private int _revocations;

    /// <summary>Creates a self-signed CA, or an intermediate CA if an issuer is given.</summary>
    public TestCertificates(string name = "authority", TestCertificates? issuer = null, CertificateWishes? wishes = null)
    {
        wishes ??= new CertificateWishes();
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"O={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(wishes.MaySign, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, true));
        if (wishes.Purposes.Count > 0)
            request.CertificateExtensions.Add(UsagesOf(wishes));
        if (wishes.HasKeyIdentifier)
            request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        issuer?.Identify(request);
        if (issuer is null)
        {
            _authority = request.CreateSelfSigned(wishes.From, wishes.To);
        }
        else
        {
            using X509Certificate2 signed = request.Create(issuer._authority.SubjectName, issuer.Signer(), wishes.From, wishes.To, Serial());
            _authority = signed.CopyWithPrivateKey(key);
        }
        _chain = issuer is null ? "" : $"{_authority.ExportCertificatePem()}\n{issuer._chain}";
        File.WriteAllText(Authority, _authority.ExportCertificatePem());
    }

    /// <summary>The path of the CA certificate.</summary>
    public string Authority => _directory.At("ca.pem");

    /// <summary>The CA certificate.</summary>
    public X509Certificate2 Certificate => _authority;

    /// <summary>How long the next CRL is valid; negative for one that has expired.</summary>
    public TimeSpan CrlLifetime { get; set; } = TimeSpan.FromDays(1);

    /// <summary>Returns the path of a file in the CA's directory.</summary>
    public string At(string name) => _directory.At(name);

    /// <summary>
    /// Issues a certificate, by default for 127.0.0.1. Returns the paths of the certificate chain and the key.
    /// </summary>
    public (string Certificate, string Key) Issue(string name, CertificateWishes? wishes = null)
    {
        wishes ??= new CertificateWishes();
        using AsymmetricAlgorithm key = wishes.IsRsa ? RSA.Create(2048) : ECDsa.Create(ECCurve.NamedCurves.nistP256);
        X500DistinguishedName subject = wishes.Subject ?? new($"CN={wishes.CommonName ?? name}");
        CertificateRequest request = key is RSA rsa
            ? new CertificateRequest(subject, rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            : new CertificateRequest(subject, (ECDsa)key, HashAlgorithmName.SHA256);
        if (wishes.Names.Count > 0)
            request.CertificateExtensions.Add(NamesOf(wishes));
        if (wishes.Purposes.Count > 0)
            request.CertificateExtensions.Add(UsagesOf(wishes));
        if (wishes.AuthorityUrl is { } url)
            request.CertificateExtensions.Add(new X509AuthorityInformationAccessExtension(ocspUris: null, caIssuersUris: [url]));
        Identify(request);
        using X509Certificate2 certificate = request.Create(_authority.SubjectName, Signer(), wishes.From, wishes.To, Serial());
        (string Certificate, string Key) files = (At($"{name}.pem"), At($"{name}.key"));
        Replace(files.Certificate, $"{certificate.ExportCertificatePem()}\n{(wishes.WithIntermediates ? _chain : "")}");
        Replace(files.Key, key.ExportPkcs8PrivateKeyPem());
        return files;
    }

    /// <summary>Cross-signs another CA's certificate and returns the result as PEM.</summary>
    public string CrossSign(TestCertificates other)
    {
        var request = new CertificateRequest(other._authority.SubjectName, other._authority.PublicKey, HashAlgorithmName.SHA256);
        foreach (X509Extension extension in other._authority.Extensions.Where(static extension => extension is not X509AuthorityKeyIdentifierExtension))
            request.CertificateExtensions.Add(extension);
        Identify(request);
        using X509Certificate2 signed = request.Create(_authority.SubjectName, Signer(), other._authority.NotBefore, other._authority.NotAfter, Serial());
        return signed.ExportCertificatePem();
    }

    /// <summary>
    /// Writes a CRL that revokes the given certificates and returns its path, which is always the same.
    /// </summary>
    public string Revoke(params string[] certificateFiles)
    {
        var list = new CertificateRevocationListBuilder();
        foreach (string file in certificateFiles)
            list.AddEntry(X509Certificate2.CreateFromPem(File.ReadAllText(file)));
        DateTimeOffset nextUpdate = DateTimeOffset.UtcNow + CrlLifetime;
        byte[] der = list.Build(_authority, new BigInteger(++_revocations), nextUpdate, HashAlgorithmName.SHA256,
            thisUpdate: CrlLifetime > TimeSpan.Zero ? null : nextUpdate.AddDays(-1));
        Replace(At("crl.pem"), PemEncoding.WriteString("X509 CRL", der));
        return At("crl.pem");
    }

    /// <summary>Replaces a file atomically, as certificate rotation should.</summary>
    public static void Replace(string path, string text)
    {
        File.WriteAllText($"{path}.new", text);
        File.Move($"{path}.new", path, overwrite: true);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _authority.Dispose();
        _directory.Dispose();
    }

    /// <summary>Adds the authority key identifier, which distinguishes CAs with the same name.</summary>
    private void Identify(CertificateRequest request)
    {
        if (_authority.Extensions.OfType<X509SubjectKeyIdentifierExtension>().FirstOrDefault() is { } identifier)
            request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(identifier));
    }

    private X509SignatureGenerator Signer() => X509SignatureGenerator.CreateForECDsa(_authority.GetECDsaPrivateKey()!);

    private static byte[] Serial()
    {
        byte[] serial = RandomNumberGenerator.GetBytes(8);
        serial[0] = (byte)((serial[0] & 0x3F) | 0x40);
        return serial;
    }

    private static X509Extension NamesOf(CertificateWishes wishes)
    {
        var names = new SubjectAlternativeNameBuilder();
        foreach (string name in wishes.Names)
        {
            if (IPAddress.TryParse(name, out IPAddress? address))
                names.AddIpAddress(address);
            else
                names.AddDnsName(name);
        }
        return names.Build();
    }

    private static X509EnhancedKeyUsageExtension UsagesOf(CertificateWishes wishes) => new([.. wishes.Purposes.Select(static purpose => new Oid(purpose))], critical: false);
}

/// <summary>Options for creating a test certificate.</summary>
public sealed record CertificateWishes
{
    /// <summary>The OID of the serverAuth extended key usage.</summary>
    public const string Server = "1.3.6.1.5.5.7.3.1";

    /// <summary>The OID of the clientAuth extended key usage.</summary>
    public const string Client = "1.3.6.1.5.5.7.3.2";

    /// <summary>The common name. Defaults to the file name.</summary>
    public string? CommonName { get; init; }

    /// <summary>The complete subject, instead of <see cref="CommonName"/>.</summary>
    public X500DistinguishedName? Subject { get; init; }

    /// <summary>The subject alternative names: host names and IP addresses.</summary>
    public IReadOnlyList<string> Names { get; init; } = ["127.0.0.1"];

    /// <summary>The extended key usage OIDs. An empty list allows all uses.</summary>
    public IReadOnlyList<string> Purposes { get; init; } = [];

    /// <summary>The CA issuers URL for the authority information access extension, or null to omit it.</summary>
    public string? AuthorityUrl { get; init; }

    /// <summary>The start of the validity period.</summary>
    public DateTimeOffset From { get; init; } = DateTimeOffset.UtcNow.AddHours(-1);

    /// <summary>The end of the validity period.</summary>
    public DateTimeOffset To { get; init; } = DateTimeOffset.UtcNow.AddDays(1);

    /// <summary>Whether to use an RSA key instead of an EC key.</summary>
    public bool IsRsa { get; init; }

    /// <summary>Whether the file includes the intermediate certificates.</summary>
    public bool WithIntermediates { get; init; } = true;

    /// <summary>
    /// For a CA: whether it and the certificates that it issues have key identifiers, which common tools add.
    /// </summary>
    public bool HasKeyIdentifier { get; init; } = true;

    /// <summary>For a CA: the value of the CA flag in its basic constraints.</summary>
    public bool MaySign { get; init; } = true;
}
