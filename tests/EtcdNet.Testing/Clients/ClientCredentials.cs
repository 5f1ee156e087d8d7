using System.Net.Security;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Testing.Clients;

/// <summary>TLS settings with a password, for servers that do not take the user from the certificate.</summary>
public sealed class ClientCredentials : SslClientAuthenticationOptions
{
    /// <summary>If set, a <see cref="GrpcTestClient"/> that is created afterward logs in before each call.</summary>
    public AuthenticateRequest? Login { get; set; }
}
