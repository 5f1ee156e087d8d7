using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Tls;

namespace EtcdNet.Cli.Setup;

// The generations of a CA. STEM.crt holds all that are trusted, of which the first issues certificates. During a
// rotation, STEM.next.crt and STEM.next.key are the new one. STEM.retired marks the serial numbers of dropped ones.
// Every change here can be repeated, and none needs an old key.
internal sealed partial class CertificateAuthority
{
    /// <summary>Whether a new generation exists.</summary>
    public bool HasNext => File.Exists(Next + ".crt") && File.Exists(Next + ".key");

    /// <summary>The certificate of the newest generation.</summary>
    public X509Certificate2 Newest => Read((HasNext ? Next : stem) + ".crt");

    private string Next => stem + ".next";

    /// <summary>Trusts the generations that a member's folder has, which a lost or outdated STEM.crt lacks.</summary>
    public void ImportGenerations(string folder)
    {
        X509Certificate2[] found = Array.FindAll(ReadBundle(In(folder, ".crt")),
            static ca => CertificateNames.CommonName(ca).StartsWith(NamePrefix, StringComparison.Ordinal));
        if (found.Length > 0)
            WriteBundle(stem + ".crt", [.. ReadBundle(stem + ".crt"), .. found]);
    }

    /// <summary>Restores the record of TARGET.crt, if a trusted generation signed it.</summary>
    /// <exception cref="IOException">It has another name, so it may have been forged with a stolen key.</exception>
    public void ImportRecord(string target, string name)
    {
        using X509Certificate2 certificate = Read(target + ".crt");
        if (File.Exists(RecordOf(certificate.SerialNumber)) || !HasSigned(certificate))
            return;
        if (CertificateNames.CommonName(certificate) == name)
            PrivateFile.Write(RecordOf(certificate.SerialNumber), certificate.ExportCertificatePem());
        else if (!IsRevoked(certificate))
        {
            throw new IOException($"{target}.crt was not issued to {name} and may be forged. Remove its folder, or "
                + "restore the folder's name if you changed it");
        }
    }

    /// <summary>Creates the new generation unless it exists, and trusts it.</summary>
    public void TrustNext(string name)
    {
        if (!HasNext)
        {
            DeleteNext();
            using ECDsa key = CreateKey(Next);
            PrivateFile.Write(Next + ".crt", SelfSign(name, key));
        }
        WriteBundle(stem + ".crt", [.. ReadBundle(stem + ".crt"), Newest]);
    }

    /// <summary>Makes the new generation the issuer, which overwrites the old key.</summary>
    public void SwitchToNext()
    {
        using X509Certificate2 next = ReadPair(Next);
        WriteBundle(stem + ".crt", [next, .. ReadBundle(stem + ".crt")]);
        PrivateFile.Write(stem + ".key", File.ReadAllBytes(Next + ".key"));
    }

    /// <summary>Stops trusting all generations but the issuer.</summary>
    public void RetireOld()
    {
        X509Certificate2[] all = ReadBundle(stem + ".crt");
        foreach (X509Certificate2 old in all.Skip(1))
            PrivateFile.Write(RetirementOf(old.SerialNumber), old.Subject);
        WriteBundle(stem + ".crt", all);
    }

    /// <summary>Deletes the files of the new generation.</summary>
    public void DeleteNext()
    {
        File.Delete(Next + ".crt");
        File.Delete(Next + ".key");
    }

    /// <summary>Whether a serial number is that of a dropped generation.</summary>
    public bool IsRetired(string serial) => File.Exists(RetirementOf(serial));

    /// <summary>Whether a trusted generation signed a certificate. Either may have expired.</summary>
    public bool HasSigned(X509Certificate2 certificate) =>
        ReadBundle(stem + ".crt").Any(ca => SharedTrust.IsSignedBy(certificate, ca));

    /// <summary>Whether a serial number is that of a usable certificate from the newest generation.</summary>
    public bool IsReissued(string serial) =>
        ReadRecord(serial) is { } certificate && !IsRevoked(certificate) && SharedTrust.IsSignedBy(certificate, Newest);

    /// <summary>Returns the names that have valid certificates, but none from the newest generation.</summary>
    public IEnumerable<string> FindNotReissued() => Directory.GetFiles(Issued, "*.crt").Select(Read)
        .Where(certificate => !IsRevoked(certificate) && now < certificate.NotAfter && HasSigned(certificate))
        .GroupBy(CertificateNames.CommonName)
        .Where(named => !named.Any(certificate => IsReissued(certificate.SerialNumber)))
        .Select(static named => named.Key).Order(StringComparer.Ordinal);

    /// <summary>Returns a certificate from the newest generation whose key is not saved.</summary>
    public X509Certificate2 IssueTemporary(string name)
    {
        using X509Certificate2 issuer = ReadNewest();
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = Sign(Request(name, key, isCa: false), issuer, days: 1);
        return TlsKey.Prepare(certificate.CopyWithPrivateKey(key));
    }

    private string RetirementOf(string serial) => Path.Combine(stem + ".retired", serial.ToUpperInvariant());

    private X509Certificate2 ReadNewest() => HasNext ? ReadPair(Next) : ReadIssuer();

    private X509Certificate2 ReadIssuer()
    {
        // STEM.key is still the old key if SwitchToNext was interrupted.
        if (HasNext && Newest.Equals(Read(stem + ".crt")))
            return ReadPair(Next);
        return File.Exists(stem + ".key") ? ReadPair(stem) : throw new IOException(
            $"{stem}.key is missing. If it is lost, first replace the CAs; see 'etcdnet cert rotate --help'");
    }

    private void WriteBundle(string path, X509Certificate2[] authorities) => PrivateFile.Write(path, string.Join('\n',
        authorities.Where(ca => !IsRetired(ca.SerialNumber)).Select(static ca => ca.ExportCertificatePem())
            .Distinct()));
}
