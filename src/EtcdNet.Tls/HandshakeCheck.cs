using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>
/// Loads certificates and tests them in real handshakes, because OpenSSL rejects some that load without an error.
/// A certificate that fails with only one of the enabled TLS versions is accepted with a warning.
/// </summary>
/// <param name="versions">The enabled TLS versions.</param>
/// <param name="cipherSuites">The configured cipher suites, or null for the defaults.</param>
/// <param name="requiredRoles">The roles in which an unusable certificate is an error instead of a warning.</param>
/// <param name="log">Receives the warnings.</param>
internal sealed class HandshakeCheck(
    SslProtocols versions, CipherSuitesPolicy? cipherSuites, TlsRoles requiredRoles, ILogger log)
{
    private static readonly (SslProtocols Version, string Name)[] s_versions =
        [(SslProtocols.Tls12, "TLS 1.2"), (SslProtocols.Tls13, "TLS 1.3")];

    /// <summary>The encoded object identifiers of P-256, P-384 and P-521.</summary>
    private static readonly string[] s_curves = ["06082A8648CE3D030107", "06052B81040022", "06052B81040023"];

    /// <summary>Reads a certificate with its key, and tests it in the given roles.</summary>
    /// <exception cref="TlsFileException">The files cannot be read, or fail in a required role.</exception>
    public Identity Read(string certFile, string keyFile, TlsRoles roles)
    {
        Identity identity = Identity.Read(certFile, keyFile);
        var enabled = Array.FindAll(
            s_versions, each => versions == SslProtocols.None || versions.HasFlag(each.Version));
        var warnings = new List<string>();
        foreach (TlsRoles role in new[] { TlsRoles.Server, TlsRoles.Client }.Where(role => roles.HasFlag(role)))
        {
            (string Version, string? Cause)[] failures =
            [
                .. enabled.Select(each => (each.Name, Cause: Test(identity.Context, role, each.Version)))
                    .Where(static result => result.Cause is not null),
            ];
            if (failures.Length == 0)
                continue;
            string text = $"cannot complete a handshake as a {(role == TlsRoles.Server ? "server" : "client")} "
                + string.Join("; ", failures.GroupBy(static failure => failure.Cause, static failure => failure.Version)
                    .Select(static cause => $"with {string.Join(" or ", cause)}: {cause.Key}"));
            if (failures.Length == enabled.Length && requiredRoles.HasFlag(role))
                throw new TlsFileException(certFile, text);
            warnings.Add(text);
        }
        foreach (string warning in warnings)
            log.With(("path", certFile), ("error", warning)).Warning("certificate does not work for all connections");
        foreach (X509Certificate2 omitted in identity.Omitted)
        {
            log.With(("path", certFile), ("subject", omitted.Subject), ("issuer", omitted.Issuer))
                .Warning("cannot send a CA certificate of the chain file, because its key or key identifier does not "
                    + "match or another certificate of that CA is sent; add it to the trusted CA file of the "
                    + "clients and peers that need it");
        }
        return identity;
    }

    /// <summary>Returns why the handshake fails, or null.</summary>
    private string? Test(SslStreamCertificateContext context, TlsRoles role, SslProtocols version)
    {
        var server = new SslServerAuthenticationOptions { EnabledSslProtocols = version, AllowTlsResume = false };
        var client = new SslClientAuthenticationOptions { EnabledSslProtocols = version };
        if (role == TlsRoles.Server)
        {
            server.ServerCertificateContext = context;
            server.CipherSuitesPolicy = client.CipherSuitesPolicy = cipherSuites;
        }
        else
        {
            // Test a client certificate with the default cipher suites. A cipher suite restricts only the type of the
            // server's key, so the configured suites do not affect whether a client certificate works.
            client.ClientCertificateContext = context;
            server.ServerCertificateContext = CreateServerCertificate();
            server.ClientCertificateRequired = true;
            server.RemoteCertificateValidationCallback = (_, sent, _, _) => context.TargetCertificate.Equals(sent);
        }
        using var connection = new MemoryConnection();
        if (connection.Handshake(server, client) is not { } failure)
            return null;
        string error = failure.GetBaseException().Message;
        return Explain(error, context) is { } cause ? $"{cause} ({error})" : error;
    }

    private string? Explain(string error, SslStreamCertificateContext context)
    {
        X509Certificate2 leaf = context.TargetCertificate;
        bool isRsa = leaf.GetKeyAlgorithm() == Identity.RsaAlgorithm;
        if (!isRsa && !s_curves.Contains(leaf.GetKeyAlgorithmParametersString()))
            return "the curve of the EC key is not supported; use P-256, P-384 or P-521";
        if (!error.Contains("no shared cipher", StringComparison.Ordinal))
        {
            return context.IntermediateCertificates.Prepend(leaf).Select(CertificateWeakness.Of)
                .FirstOrDefault(static weakness => weakness is not null);
        }
        if (!isRsa && leaf.Extensions.OfType<X509KeyUsageExtension>()
            .Any(static usage => !usage.KeyUsages.HasFlag(X509KeyUsageFlags.DigitalSignature)))
        {
            return "the key usage of the certificate lacks digitalSignature";
        }
        return cipherSuites is null ? null : $"--cipher-suites has no usable suite for an {(isRsa ? "RSA" : "EC")} key";
    }

    /// <summary>Creates a throwaway certificate for the server end of a test.</summary>
    private static SslStreamCertificateContext CreateServerCertificate()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        X509Certificate2 certificate = new CertificateRequest("CN=handshake check", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.MaxValue);
        return SslStreamCertificateContext.Create(TlsKey.Prepare(certificate), null, offline: true);
    }
}
