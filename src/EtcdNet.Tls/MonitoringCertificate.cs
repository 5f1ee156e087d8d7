using System.Security.Cryptography.X509Certificates;

namespace EtcdNet.Tls;

/// <summary>
/// The client certificate that <c>etcdnet init</c> makes for Prometheus. It reads only metrics and health, whether or
/// not authentication is enabled.
/// </summary>
internal static class MonitoringCertificate
{
    /// <summary>The common name. No other client or member of <c>init</c> can have it.</summary>
    public const string Name = "_prometheus";

    /// <summary>The reason for rejecting any other request.</summary>
    public const string Denial =
        $"etcdserver: permission denied: the certificate {Name} can read only metrics and health; use another one";

    /// <summary>Whether a caller has this certificate. Cheap, because a certificate caches its subject.</summary>
    public static bool Is(X509Certificate2? certificate) => certificate?.Subject == $"CN={Name}";
}
