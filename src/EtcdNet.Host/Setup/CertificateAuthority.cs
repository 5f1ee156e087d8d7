using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Hosting.Tls;

namespace EtcdNet.Host.Setup;

/// <summary>
/// A CA in the files STEM.crt and STEM.key. It keeps a copy of every certificate in STEM.issued, so that a revocation
/// also covers the certificates that a renewal replaced, and marks revoked serial numbers in STEM.revoked.
/// </summary>
internal sealed class CertificateAuthority(string stem, DateTimeOffset now)
{
    /// <summary>The lifetime of a CA.</summary>
    public const int DaysMax = 3650;

    private string Issued => stem + ".issued";

    private string Revoked => stem + ".revoked";

    // Certificates must be valid at once on hosts whose clocks are behind.
    private DateTimeOffset Start => now.AddDays(-1);

    /// <summary>Reads STEM.crt with its private key from STEM.key.</summary>
    public static X509Certificate2 ReadPair(string stem)
    {
        try
        {
            return X509Certificate2.CreateFromPemFile(stem + ".crt", stem + ".key");
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw new IOException($"{stem}.crt and {stem}.key are not a certificate and its key: {error.Message}");
        }
    }

    /// <summary>Creates the CA's files.</summary>
    public void Create(string name)
    {
        using ECDsa key = CreateKey(stem);
        CertificateRequest request = Request(name, key, isCa: true);
        using X509Certificate2 certificate = request.CreateSelfSigned(Start, now.AddDays(DaysMax));
        PrivateFile.Write(stem + ".crt", certificate.ExportCertificatePem());
    }

    /// <summary>Writes TARGET.key and TARGET.crt. A certificate without hosts is valid only for a client.</summary>
    public void Issue(string target, string name, IReadOnlyList<string> hosts, int days)
    {
        using X509Certificate2 issuer = ReadPair(stem);
        using ECDsa key = CreateKey(target);
        CertificateRequest request = Request(name, key, isCa: false);
        OidCollection purposes = [new Oid(CertificateChain.ClientPurpose)];
        if (hosts.Count > 0)
        {
            purposes.Add(new Oid(CertificateChain.ServerPurpose));
            request.CertificateExtensions.Add(SelfSignedCertificate.AlternativeNames(hosts));
        }
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(purposes, critical: false));
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
            issuer, includeKeyIdentifier: true, includeIssuerAndSerial: false));
        Sign(request, issuer, target, days);
    }

    /// <summary>Replaces TARGET.crt. The key stays the same, so readers never see a pair that does not match.</summary>
    /// <returns>The new expiry; null if the certificate is revoked.</returns>
    public DateTimeOffset? Renew(string target, int days)
    {
        if (IsRevoked(target))
            return null;
        using X509Certificate2 issuer = ReadPair(stem), old = Read(target + ".crt");
        string record = Path.Combine(Issued, old.SerialNumber + ".crt");
        using X509Certificate2? known = File.Exists(record) ? Read(record) : null;
        if (known is null || !known.RawDataMemory.Span.SequenceEqual(old.RawDataMemory.Span))
            throw new IOException($"{target}.crt is not among the certificates in {Issued}, so it is not renewed");
        var request = new CertificateRequest(old.SubjectName, old.PublicKey, HashAlgorithmName.SHA256);
        foreach (X509Extension extension in old.Extensions)
            request.CertificateExtensions.Add(extension);
        return Sign(request, issuer, target, days);
    }

    /// <summary>Whether TARGET.crt exists and is revoked.</summary>
    public bool IsRevoked(string target)
    {
        using X509Certificate2? certificate = File.Exists(target + ".crt") ? Read(target + ".crt") : null;
        return certificate is not null && File.Exists(Path.Combine(Revoked, certificate.SerialNumber));
    }

    /// <summary>Marks all certificates with a common name as revoked, and returns their number.</summary>
    public int Revoke(string name)
    {
        int count = 0;
        foreach (string file in Directory.GetFiles(Issued, "*.crt"))
        {
            using X509Certificate2 certificate = Read(file);
            if (certificate.GetNameInfo(X509NameType.SimpleName, forIssuer: false) != name)
                continue;
            PrivateFile.Write(Path.Combine(Revoked, certificate.SerialNumber), name);
            count++;
        }
        return count;
    }

    /// <summary>Copies the CA's certificate to a folder.</summary>
    public void WriteCertificate(string folder) =>
        PrivateFile.Write(Path.Combine(folder, Path.GetFileName(stem) + ".crt"), File.ReadAllBytes(stem + ".crt"));

    /// <summary>Writes the current revocation list, which is valid for as long as the CA, to a folder.</summary>
    public void WriteRevocationList(string folder)
    {
        using X509Certificate2 issuer = ReadPair(stem);
        var list = new CertificateRevocationListBuilder();
        FileInfo[] marks = Directory.Exists(Revoked) ? new DirectoryInfo(Revoked).GetFiles() : [];
        foreach (FileInfo mark in marks.Where(static mark => mark.Name.All(char.IsAsciiHexDigit)))
            list.AddEntry(Convert.FromHexString(mark.Name), mark.LastWriteTimeUtc);
        PrivateFile.Write(
            Path.Combine(folder, Path.GetFileName(stem) + ".crl"),
            list.Build(issuer, marks.Length, EndOf(issuer), HashAlgorithmName.SHA256, thisUpdate: Start));
    }

    private static X509Certificate2 Read(string path)
    {
        try
        {
            return PemFile.ReadCertificates(path)[0];
        }
        catch (TlsFileException error)
        {
            throw new IOException(error.Message, error);
        }
    }

    /// <summary>Generates a P-256 key and writes it to TARGET.key.</summary>
    public static ECDsa CreateKey(string target)
    {
        ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        PrivateFile.Write(target + ".key", key.ExportPkcs8PrivateKeyPem());
        return key;
    }

    private static CertificateRequest Request(string name, ECDsa key, bool isCa)
    {
        var subject = new X500DistinguishedNameBuilder();
        subject.AddCommonName(name);
        var request = new CertificateRequest(subject.Build(), key, HashAlgorithmName.SHA256);
        X509KeyUsageFlags usage =
            isCa ? X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign : X509KeyUsageFlags.DigitalSignature;
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isCa, isCa, 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(usage, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        return request;
    }

    private DateTimeOffset EndOf(X509Certificate2 issuer) => now >= issuer.NotBefore && now < issuer.NotAfter
        ? issuer.NotAfter
        : throw new IOException($"{stem}.crt is valid only from {issuer.NotBefore:yyyy-MM-dd} to "
            + $"{issuer.NotAfter:yyyy-MM-dd}; check the clock, or rotate the CA");

    private DateTimeOffset Sign(CertificateRequest request, X509Certificate2 issuer, string target, int days)
    {
        DateTimeOffset end = now.AddDays(days) < EndOf(issuer) ? now.AddDays(days) : issuer.NotAfter;
        using X509Certificate2 certificate = request.Create(
            issuer, Start > issuer.NotBefore ? Start : issuer.NotBefore, end, SelfSignedCertificate.NewSerial());
        string pem = certificate.ExportCertificatePem();
        PrivateFile.Write(Path.Combine(Issued, certificate.SerialNumber + ".crt"), pem);
        PrivateFile.Write(target + ".crt", pem);
        return end;
    }
}
