using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Logging;
using EtcdNet.Runtime;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>
/// Generates the certificate for <c>--auto-tls</c> and <c>--peer-auto-tls</c>, in etcd's location and format. It
/// provides encryption but no authentication.
/// </summary>
internal static class SelfSignedCertificate
{
    private const int SerialBytes = 16;
    private const int DaysOfYear = 365;
    private const int FileBytesMax = 1 << 20;

    /// <summary>Returns the files in the directory, and durably creates them unless both are complete.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="directory">A directory that holds only this certificate.</param>
    /// <param name="hosts">The host names and addresses for the SANs.</param>
    /// <param name="years">The validity period.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">Receives a warning when a certificate is generated.</param>
    public static (string CertFile, string KeyFile) Provide(
        IDisk disk, string directory, IEnumerable<string> hosts, long years, TimeProvider time, ILogger log)
    {
        directory = Path.GetFullPath(directory);
        (string certFile, string keyFile) = (Path.Combine(directory, "cert.pem"), Path.Combine(directory, "key.pem"));
        if (IsComplete(disk, certFile) && IsComplete(disk, keyFile))
            return (certFile, keyFile);
        disk.CreateDirectoryWithParents(directory);
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP521);
        DateTimeOffset now = WallClock.Now(time);
        var days = Math.Min(years * DaysOfYear, WallClock.Between(now, DateTimeOffset.MaxValue).Days);
        using X509Certificate2 certificate = Make(key, hosts, now, now.AddDays(days));
        log.With(("certificate-validity-bound-not-after", certificate.NotAfter.ToUniversalTime())).Warning("automatically generate certificates");
        // The key is removed first and written last, so that a crash never leaves a pair that does not match.
        disk.Delete(keyFile);
        disk.SyncDirectory(directory);
        disk.Replace(certFile, Encoding.ASCII.GetBytes(certificate.ExportCertificatePem() + "\n"));
        log.With(("path", certFile)).Information("created cert file");
        disk.Replace(keyFile, Encoding.ASCII.GetBytes(key.ExportECPrivateKeyPem() + "\n"));
        log.With(("path", keyFile)).Information("created key file");
        return (certFile, keyFile);
    }

    /// <summary>Returns the SAN extension for host names and addresses.</summary>
    public static X509Extension AlternativeNames(IEnumerable<string> hosts)
    {
        var names = new SubjectAlternativeNameBuilder();
        foreach (string host in hosts.Distinct(StringComparer.Ordinal))
        {
            if (IPAddress.TryParse(host, out IPAddress? address))
                names.AddIpAddress(address);
            else
                names.AddDnsName(host);
        }
        return names.Build();
    }

    /// <summary>Returns a random serial number.</summary>
    public static byte[] NewSerial()
    {
        byte[] serial = RandomNumberGenerator.GetBytes(SerialBytes);
        // A serial number must be positive and have no leading zero.
        serial[0] = (byte)((serial[0] & 0x3F) | 0x40);
        return serial;
    }

    private static X509Certificate2 Make(ECDsa key, IEnumerable<string> hosts, DateTimeOffset from, DateTimeOffset to)
    {
        var request = new CertificateRequest("O=etcd", key, HashAlgorithmName.SHA512);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(certificateAuthority: true, hasPathLengthConstraint: false, 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyEncipherment | X509KeyUsageFlags.DigitalSignature | X509KeyUsageFlags.CrlSign, critical: true));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(CertificateChain.ServerPurpose)], critical: false));
        request.CertificateExtensions.Add(AlternativeNames(hosts));
        return request.Create(request.SubjectName, X509SignatureGenerator.CreateForECDsa(key), from, to, NewSerial());
    }

    /// <summary>etcd and earlier releases do not sync these files, so a crash may have truncated them.</summary>
    private static bool IsComplete(IDisk disk, string path)
    {
        try
        {
            return disk.FileExists(path) && Pem.Blocks(disk.ReadAll(path, FileBytesMax)).Count > 0;
        }
        catch (FormatException)
        {
            return false;
        }
    }
}
