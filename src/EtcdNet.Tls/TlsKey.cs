using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Tls;

/// <summary>Prepares private keys for the TLS library of the operating system.</summary>
internal static class TlsKey
{
    /// <summary>
    /// SChannel runs in another process and cannot use a key that exists only in memory. On Windows, this imports the
    /// key into the user's key store, from which .NET deletes it when the certificate is disposed or finalized.
    /// </summary>
    /// <param name="certificate">A certificate with a private key. It is returned or disposed.</param>
    public static X509Certificate2 Prepare(X509Certificate2 certificate)
    {
        if (!OperatingSystem.IsWindows())
            return certificate;
        using (certificate)
            return X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), password: null);
    }
}
