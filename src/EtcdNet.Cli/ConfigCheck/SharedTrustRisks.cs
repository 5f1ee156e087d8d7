using System.Security.Cryptography.X509Certificates;
using EtcdNet.AspNetCore.Configuration.Options;
using EtcdNet.AspNetCore.Tls;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Warns about <see cref="SharedTrust"/>.</summary>
internal static class SharedTrustRisks
{
    public static IEnumerable<Finding> Find(EtcdOptions options, Func<X509Certificate2[]> systemRoots) =>
        SharedTrust.Find(options, systemRoots) is not { } shared ? [] :
        [
            Finding.Warning(
                $"client certificates are also valid peer certificates, because both ports trust {shared}; "
                + "a client could act as a member and bypass authentication. Give the members their own CA in "
                + "--peer-trusted-ca-file, or set --peer-cert-allowed-cn or --peer-cert-allowed-hostname"),
        ];
}
