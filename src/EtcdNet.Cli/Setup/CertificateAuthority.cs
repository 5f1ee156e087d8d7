using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Auth;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Tls;

namespace EtcdNet.Cli.Setup;

/// <summary>
/// A CA in the files STEM.crt and STEM.key. It keeps a copy of every certificate in STEM.issued, so that a revocation
/// also covers the certificates that a renewal replaced, and marks revoked serial numbers in STEM.revoked.
/// </summary>
internal sealed partial class CertificateAuthority(string stem, DateTimeOffset now)
{
    /// <summary>The lifetime of a CA.</summary>
    public const int DaysMax = 3650;

    private const string NamePrefix = TrustRecord.OwnCaPrefix;

    private string Issued => stem + ".issued";

    private string Revoked => stem + ".revoked";

    // Certificates must be valid at once on hosts whose clocks are behind.
    private DateTimeOffset Start => now.AddDays(-1);

    /// <summary>Reads STEM.crt with its private key from STEM.key.</summary>
    public static X509Certificate2 ReadPair(string stem)
    {
        try
        {
            using X509Certificate2 certificate = Read(stem + ".crt");
            PemBlock key = Load(stem + ".key", static path => PemFile.Read(path, Pem.PrivateKey));
            return X509Certificate2.CreateFromPem(certificate.ExportCertificatePem(), key.Encode());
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
        PrivateFile.Write(stem + ".crt", SelfSign(name, key));
    }

    /// <summary>Writes TARGET.key and TARGET.crt. A certificate without hosts is valid only for a client.</summary>
    public void Issue(string target, string name, IReadOnlyList<string> hosts, int days)
    {
        using X509Certificate2 issuer = ReadIssuer();
        using ECDsa key = CreateKey(target);
        CertificateRequest request = Request(name, key, isCa: false);
        OidCollection purposes = [new Oid(CertificateChain.ClientPurpose)];
        if (hosts.Count > 0)
        {
            purposes.Add(new Oid(CertificateChain.ServerPurpose));
            request.CertificateExtensions.Add(SelfSignedCertificate.AlternativeNames(hosts));
        }
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(purposes, critical: false));
        Write(request, issuer, target, days);
    }

    /// <summary>
    /// Replaces TARGET.crt, with other hosts if any are given. The key stays the same, so readers never see a pair that
    /// does not match.
    /// </summary>
    /// <returns>The new expiry; null if the certificate is revoked.</returns>
    public DateTimeOffset? Renew(string target, int days, IReadOnlyList<string>? hosts = null)
    {
        if (IsRevoked(target))
            return null;
        using X509Certificate2 issuer = ReadIssuer(), old = Read(target + ".crt");
        using X509Certificate2? known = ReadRecord(old.SerialNumber);
        if (known is not null && !AreEqual(known, old))
        {
            // After the records were lost, the record itself can be the forged one.
            string[] names = [HolderOf(target), CertificateNames.CommonName(known)];
            throw new IOException($"{target}.crt differs from {RecordOf(old.SerialNumber)}, which has the same serial "
                + "number, so it is not renewed. If the file is damaged, restore it from a backup.\n"
                + "Otherwise either may be forged, so revoke and replace the certificates of "
                + $"{string.Join(" and ", names.Distinct())}. Unless you signed both yourself, the CA's key may be "
                + $"stolen; see {ClusterFolder.RecoveryPage}");
        }
        if (known is null)
        {
            // A rotation would trust the CAs again that were dropped since the records were current.
            string root = ShellCommand.Quote(Path.GetDirectoryName(Path.GetDirectoryName(stem))!);
            throw new IOException($"{target}.crt is not among the certificates in {Issued}, so it is not renewed.\n"
                + "If this directory is outdated, set --output to the current one. If that is lost, " + (HasSigned(old)
                ? $"start a rotation, which records the certificates:\n    etcdnet cert rotate trust --output {root}"
                : "treat this one as lost too, because another CA issued the certificate; see "
                    + ClusterFolder.RecoveryPage));
        }
        var request = new CertificateRequest(old.SubjectName, old.PublicKey, HashAlgorithmName.SHA256);
        foreach (X509Extension extension in old.Extensions)
        {
            if (extension is X509SubjectAlternativeNameExtension && hosts is not null)
                request.CertificateExtensions.Add(SelfSignedCertificate.AlternativeNames(hosts));
            else if (extension is not X509AuthorityKeyIdentifierExtension)
                request.CertificateExtensions.Add(extension);
        }
        return Write(request, issuer, target, days);
    }

    /// <summary>Whether TARGET.crt exists and is revoked.</summary>
    public bool IsRevoked(string target)
    {
        using X509Certificate2? certificate = File.Exists(target + ".crt") ? Read(target + ".crt") : null;
        return certificate is not null && IsRevoked(certificate);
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

    /// <summary>Marks TARGET.crt as revoked if it exists but is not recorded. Returns 1 if so, otherwise 0.</summary>
    public int RevokeUnrecorded(string target, TextWriter? warnings)
    {
        if (ReadBundle(target + ".crt") is not [var certificate, ..])
            return 0;
        using X509Certificate2? known = ReadRecord(certificate.SerialNumber);
        if (known is not null && AreEqual(known, certificate))
            return 0;
        if (known is not null && CertificateNames.CommonName(known) is var other && other != HolderOf(target))
        {
            warnings?.WriteLine($"Warning: this also revokes a certificate of {other}, which has the same serial "
                + $"number as {target}.crt. Revoke and replace {other} too, before you copy the *.crl files.");
        }
        PrivateFile.Write(Path.Combine(Revoked, certificate.SerialNumber), target);
        return 1;
    }

    /// <summary>Marks the serial numbers of the revocation list in a folder, if it has one, as revoked.</summary>
    public void ImportRevocations(string folder)
    {
        string file = In(folder, ".crl");
        if (!File.Exists(file))
            return;
        foreach (string serial in Load(file, RevocationList.Read).Serials)
        {
            if (!File.Exists(Path.Combine(Revoked, serial)))
                PrivateFile.Write(Path.Combine(Revoked, serial), file);
        }
    }

    /// <summary>Updates the trusted CAs in a folder. Other CAs that the operator added to the file remain.</summary>
    public void WriteCertificate(string folder) =>
        WriteBundle(In(folder, ".crt"), [.. ReadBundle(stem + ".crt"), .. ReadBundle(In(folder, ".crt"))]);

    /// <summary>
    /// Writes the current revocation list, which is valid for as long as the CA, to a folder. Members compare only
    /// serial numbers, so one list covers all generations of the CA, including those whose keys are lost.
    /// </summary>
    public void WriteRevocationList(string folder)
    {
        using X509Certificate2 issuer = ReadNewest();
        using AsymmetricAlgorithm key = KeyOf(issuer);
        var list = new CertificateRevocationListBuilder();
        FileInfo[] marks = Directory.Exists(Revoked) ? new DirectoryInfo(Revoked).GetFiles() : [];
        foreach (FileInfo mark in marks.Where(static mark => mark.Name.All(char.IsAsciiHexDigit)))
            list.AddEntry(Convert.FromHexString(mark.Name), mark.LastWriteTimeUtc);
        PrivateFile.Write(In(folder, ".crl"), list.Build(issuer.SubjectName, SignerOf(key), marks.Length, EndOf(issuer),
            HashAlgorithmName.SHA256, IdentifierOf(issuer), thisUpdate: Start));
    }

    private string In(string folder, string extension) => Path.Combine(folder, Path.GetFileName(stem) + extension);

    private bool IsRevoked(X509Certificate2 certificate) =>
        File.Exists(Path.Combine(Revoked, certificate.SerialNumber));

    private string RecordOf(string serial) => Path.Combine(Issued, serial.ToUpperInvariant() + ".crt");

    private X509Certificate2? ReadRecord(string serial) => ReadBundle(RecordOf(serial)).FirstOrDefault();

    private static string HolderOf(string target) => Path.GetFileName(Path.GetDirectoryName(target))!;

    // Equals compares only the issuer and the serial number.
    private static bool AreEqual(X509Certificate2 first, X509Certificate2 second) =>
        first.RawDataMemory.Span.SequenceEqual(second.RawDataMemory.Span);

    private static X509Certificate2 Read(string path) => Load(path, PemFile.ReadCertificates)[0];

    private static X509Certificate2[] ReadBundle(string path) =>
        File.Exists(path) ? Load(path, PemFile.ReadCertificates) : [];

    private static T Load<T>(string path, Func<string, T> read)
    {
        try
        {
            return read(path);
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
            + $"{issuer.NotAfter:yyyy-MM-dd}; check the clock, or see 'etcdnet cert rotate --help'");

    private string SelfSign(string name, ECDsa key)
    {
        using X509Certificate2 certificate =
            Request(NamePrefix + name, key, isCa: true).CreateSelfSigned(Start, now.AddDays(DaysMax));
        return certificate.ExportCertificatePem();
    }

    // The CA of docker/certificates.sh may come from another tool, with an RSA key or without extensions.
    private static AsymmetricAlgorithm KeyOf(X509Certificate2 issuer) =>
        (AsymmetricAlgorithm?)issuer.GetECDsaPrivateKey() ?? issuer.GetRSAPrivateKey()
        ?? throw new IOException($"the CA {issuer.Subject} has neither an ECDSA nor an RSA key");

    private static X509SignatureGenerator SignerOf(AsymmetricAlgorithm key) => key is RSA rsa
        ? X509SignatureGenerator.CreateForRSA(rsa, RSASignaturePadding.Pkcs1)
        : X509SignatureGenerator.CreateForECDsa((ECDsa)key);

    private static X509AuthorityKeyIdentifierExtension IdentifierOf(X509Certificate2 issuer) =>
        X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(
            issuer.Extensions.OfType<X509SubjectKeyIdentifierExtension>().FirstOrDefault()
            ?? new X509SubjectKeyIdentifierExtension(issuer.PublicKey, critical: false));

    private X509Certificate2 Sign(CertificateRequest request, X509Certificate2 issuer, int days)
    {
        DateTimeOffset end = now.AddDays(days) < EndOf(issuer) ? now.AddDays(days) : issuer.NotAfter;
        using AsymmetricAlgorithm key = KeyOf(issuer);
        request.CertificateExtensions.Add(IdentifierOf(issuer));
        return request.Create(issuer.SubjectName, SignerOf(key), Start > issuer.NotBefore ? Start : issuer.NotBefore,
            end, SelfSignedCertificate.NewSerial());
    }

    private DateTimeOffset Write(CertificateRequest request, X509Certificate2 issuer, string target, int days)
    {
        using X509Certificate2 certificate = Sign(request, issuer, days);
        string pem = certificate.ExportCertificatePem();
        PrivateFile.Write(RecordOf(certificate.SerialNumber), pem);
        PrivateFile.Write(target + ".crt", pem);
        return certificate.NotAfter.ToUniversalTime();
    }
}
