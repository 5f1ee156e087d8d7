using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Testing.Certificates;

/// <summary>Mutual TLS and authentication for a test cluster.</summary>
public sealed class ClusterSecurity : IDisposable
{
    /// <summary>The password of the user root.</summary>
    public const string Password = "the-password";

    // The doctor reports certificates that expire soon.
    private readonly CertificateWishes _wishes = new() { To = DateTimeOffset.UtcNow.AddDays(90) };
    private readonly TestCertificates _authority;
    private readonly X509Certificate2 _root;
    private readonly X509Certificate2 _nameless;

    public ClusterSecurity()
    {
        _authority = new TestCertificates(wishes: _wishes with { To = _wishes.To.AddDays(1) });
        (string certificate, string key) = _authority.Issue("root", _wishes);
        _root = X509Certificate2.CreateFromPemFile(certificate, key);
        RootFlags = ["--cacert", _authority.Authority, "--cert", certificate, "--key", key];
        Root = new ClientCredentials
        {
            ClientCertificateContext = SslStreamCertificateContext.Create(_root, null, offline: true),
            CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                CustomTrustStore = { _authority.Certificate },
                RevocationMode = X509RevocationMode.NoCheck,
            },
        };
        (certificate, key) = _authority.Issue("nameless", _wishes with { Subject = new("O=nameless") });
        _nameless = X509Certificate2.CreateFromPemFile(certificate, key);
        Nameless = new SslClientAuthenticationOptions
        {
            ClientCertificateContext = SslStreamCertificateContext.Create(_nameless, null, offline: true),
            CertificateChainPolicy = Root.CertificateChainPolicy,
        };
    }

    /// <summary>The CA that the members trust.</summary>
    public TestCertificates Authority => _authority;

    /// <summary>The settings of a client whose certificate names no user, so that it needs a token.</summary>
    public SslClientAuthenticationOptions Nameless { get; }

    /// <summary>The settings of a client that is root by its certificate.</summary>
    public ClientCredentials Root { get; }

    /// <summary>The same settings as flags of etcdctl and etcdnet.</summary>
    public IReadOnlyList<string> RootFlags { get; }

    /// <summary>Issues a client certificate and returns the flags of etcdctl and etcdnet that use it.</summary>
    public string[] ToolFlags(string name)
    {
        (string certificate, string key) = _authority.Issue(name, _wishes);
        return ["--cacert", _authority.Authority, "--cert", certificate, "--key", key];
    }

    /// <summary>Issues one certificate for all members and returns their flags.</summary>
    public string[] ServerFlags(params string[] addresses)
    {
        (string certificate, string key) = _authority.Issue("server", _wishes with { Names = addresses });
        return
        [
            "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", _authority.Authority,
            "--peer-cert-file", certificate, "--peer-key-file", key, "--peer-trusted-ca-file", _authority.Authority,
            "--client-cert-auth", "--peer-client-cert-auth", "--bcrypt-cost", "4",
        ];
    }

    /// <summary>Creates the user root and enables authentication.</summary>
    public static async Task EnableAuthenticationAsync(
        Uri member, SslClientAuthenticationOptions? tls, string password = Password)
    {
        using var client = new GrpcTestClient(member, tls);
        await CallAsync("UserAdd", new AuthUserAddRequest { Name = "root", Password = password });
        await CallAsync("UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await CallAsync("AuthEnable", new AuthEnableRequest());

        Task CallAsync(string method, IMessage request) => Deadline.UntilAsync(
            async () =>
            {
                var reply = await client.CallBytesAsync($"/etcdserverpb.Auth/{method}", GrpcFrames.Encode(request));
                // The two errors show that an earlier attempt has succeeded.
                return reply.Status == GrpcStatus.OK || reply.Message.EndsWith("already exists")
                    || reply.Message.EndsWith("user name is empty");
            },
            TimeSpan.FromSeconds(60),
            $"{method} on {member}");
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _root.Dispose();
        _nameless.Dispose();
        _authority.Dispose();
    }
}
