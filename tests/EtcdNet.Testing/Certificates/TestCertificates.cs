using System.Net;
using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Certificates;

/// <summary>A certificate authority of the test's own, and what it signed, as PEM files in a directory of its own.</summary>
public sealed class TestCertificates : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly X509Certificate2 _authority;
    private readonly string _chain;
    private int _revocations;

    /// <summary>Makes the authority, signed by itself or by another one.</summary>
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

    /// <summary>File of the authority's certificate.</summary>
    public string Authority => _directory.At("ca.pem");

    /// <summary>The authority's certificate.</summary>
    public X509Certificate2 Certificate => _authority;

    /// <summary>A path among the files.</summary>
    public string At(string name) => _directory.At(name);

    /// <summary>Makes a certificate, for 127.0.0.1 unless wished otherwise; gives the files of it, with those that lead to its root, and of its key.</summary>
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

    /// <summary>Signs the certificate of another authority as well, which has a second issuer then; gives it as PEM.</summary>
    public string CrossSign(TestCertificates other)
    {
        var request = new CertificateRequest(other._authority.SubjectName, other._authority.PublicKey, HashAlgorithmName.SHA256);
        foreach (X509Extension extension in other._authority.Extensions.Where(static extension => extension is not X509AuthorityKeyIdentifierExtension))
            request.CertificateExtensions.Add(extension);
        Identify(request);
        using X509Certificate2 signed = request.Create(_authority.SubjectName, Signer(), other._authority.NotBefore, other._authority.NotAfter, Serial());
        return signed.ExportCertificatePem();
    }

    /// <summary>Writes the list of revoked certificates; the file is always the same.</summary>
    public string Revoke(params string[] certificateFiles)
    {
        var list = new CertificateRevocationListBuilder();
        foreach (string file in certificateFiles)
            list.AddEntry(X509Certificate2.CreateFromPem(File.ReadAllText(file)));
        byte[] der = list.Build(_authority, new BigInteger(++_revocations), DateTimeOffset.UtcNow.AddDays(1), HashAlgorithmName.SHA256);
        Replace(At("crl.pem"), PemEncoding.WriteString("X509 CRL", der));
        return At("crl.pem");
    }

    /// <summary>Puts a whole file in the place of another, as those who rotate certificates should.</summary>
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

    /// <summary>Says which of several authorities of one name signs.</summary>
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

/// <summary>How a certificate is to be made.</summary>
public sealed record CertificateWishes
{
    /// <summary>Purpose of certificates of servers.</summary>
    public const string Server = "1.3.6.1.5.5.7.3.1";

    /// <summary>Purpose of certificates of clients.</summary>
    public const string Client = "1.3.6.1.5.5.7.3.2";

    /// <summary>The common name; null: the name of the file.</summary>
    public string? CommonName { get; init; }

    /// <summary>The complete subject, instead of <see cref="CommonName"/>.</summary>
    public X500DistinguishedName? Subject { get; init; }

    /// <summary>Host names and addresses.</summary>
    public IReadOnlyList<string> Names { get; init; } = ["127.0.0.1"];

    /// <summary>Object identifiers; none: good for everything.</summary>
    public IReadOnlyList<string> Purposes { get; init; } = [];

    /// <summary>Where it says that the certificate of its authority can be fetched; null: it does not.</summary>
    public string? AuthorityUrl { get; init; }

    /// <summary>Begin of its validity.</summary>
    public DateTimeOffset From { get; init; } = DateTimeOffset.UtcNow.AddHours(-1);

    /// <summary>End of its validity.</summary>
    public DateTimeOffset To { get; init; } = DateTimeOffset.UtcNow.AddDays(1);

    /// <summary>An RSA key instead of an EC key.</summary>
    public bool IsRsa { get; init; }

    /// <summary>Whether the certificates that lead to the root are in the file.</summary>
    public bool WithIntermediates { get; init; } = true;

    /// <summary>Of an authority: whether it and what it signs name its key, as they do when usual tools made them.</summary>
    public bool HasKeyIdentifier { get; init; } = true;

    /// <summary>Of an authority: whether it says that it is one.</summary>
    public bool MaySign { get; init; } = true;
}
