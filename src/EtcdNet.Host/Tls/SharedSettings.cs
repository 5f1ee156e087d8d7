using System.Net.Security;
using System.Security.Authentication;

namespace EtcdNet.Host.Tls;

/// <summary>
/// OpenSSL's settings for the connections that show one certificate. Each connection that has its own takes 12 KiB more, and time to make them. .NET
/// shares them only where sessions may be resumed, so a first connection, which leads from here to here, gets them made, and they are changed before
/// anybody else uses them.
/// </summary>
internal sealed class SharedSettings
{
    /// <summary>.NET drops settings that no connection uses, and makes others.</summary>
    private readonly MemoryConnection _user;

    private SharedSettings(MemoryConnection user) => _user = user;

    /// <summary>Null where they cannot be changed.</summary>
    /// <param name="certificate">What is shown.</param>
    /// <param name="versions">Versions of TLS.</param>
    /// <param name="resumes">Whether sessions may be resumed.</param>
    public static SharedSettings? TryCreate(
        SslStreamCertificateContext certificate, SslProtocols versions, bool resumes)
    {
        List<SslApplicationProtocol> protocols = [SslApplicationProtocol.Http11];
        var server = new SslServerAuthenticationOptions
        {
            ServerCertificateContext = certificate,
            ApplicationProtocols = protocols,
            EnabledSslProtocols = versions,
            AllowTlsResume = true,
        };
        var client = new SslClientAuthenticationOptions
        {
            ApplicationProtocols = protocols,
            EnabledSslProtocols = versions,
        };
        var connection = new MemoryConnection();
        try
        {
            if (connection.Handshake(server, client) is null && OpenSsl.TryChangeSettings(connection.Server, resumes))
                return new SharedSettings(connection);
        }
        catch (Exception)
        {
            // Connections also work with settings of their own.
        }
        connection.Dispose();
        return null;
    }
}
