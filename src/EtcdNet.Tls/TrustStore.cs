using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Auth;
using EtcdNet.Tls.Validation;

namespace EtcdNet.Tls;

/// <summary>The certificates of a CA bundle. Each is a trust anchor, as in Go, even if it is not self-signed.</summary>
internal sealed class TrustStore
{
    private static readonly TimeSpan s_systemLifetime = TimeSpan.FromMinutes(1);
    private static readonly Lock s_systemGate = new();
    private static (TrustStore Authorities, long ReadAt)? s_system;

    /// <param name="certificates">The trust anchors.</param>
    public TrustStore(IEnumerable<X509Certificate2> certificates)
    {
        All = [.. certificates];
        Pool = All.Select(static certificate => ParsedCertificate.Parse(certificate, out _)).OfType<ParsedCertificate>()
            .Distinct().ToLookup(static anchor => anchor.Subject);
    }

    /// <summary>The CAs of the operating system. They are read again when they are more than a minute old.</summary>
    public static TrustStore OfSystem
    {
        get
        {
            lock (s_systemGate)
            {
                if (s_system is not { } known || TimeProvider.System.GetElapsedTime(known.ReadAt) > s_systemLifetime)
                    s_system = known = (ReadSystem(), TimeProvider.System.GetTimestamp());
                return known.Authorities;
            }
        }
    }

    /// <summary>All trusted certificates.</summary>
    public X509Certificate2Collection All { get; }

    /// <summary>The well-formed certificates by subject.</summary>
    public ILookup<string, ParsedCertificate> Pool { get; }

    /// <exception cref="TlsFileException">The file has anything but valid certificates.</exception>
    public static TrustStore Read(string path) => new(PemFile.Read(path, Pem.Authorities));

    private static TrustStore ReadSystem()
    {
        // On Linux, .NET splits the system's bundle into two stores by whether a certificate is self-signed.
        // On other systems, the second store is only a cache and must not be trusted.
        X509Certificate2Collection rest = OperatingSystem.IsLinux() ? ReadStore(StoreName.CertificateAuthority) : [];
        return new TrustStore([.. ReadStore(StoreName.Root), .. rest]);
    }

    /// <summary>A store that cannot be read trusts nothing.</summary>
    private static X509Certificate2Collection ReadStore(StoreName name)
    {
        try
        {
            using var store = new X509Store(name, StoreLocation.LocalMachine, OpenFlags.ReadOnly);
            return store.Certificates;
        }
        catch (CryptographicException)
        {
            return [];
        }
    }
}
