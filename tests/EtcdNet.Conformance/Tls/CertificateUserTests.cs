using System.Text.Json;
using EtcdNet.Conformance.Authentication;
using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Tls;

/// <summary>Tests user authentication by client certificate on a real etcd and on EtcdNet.</summary>
public sealed class CertificateUserTests : IDisposable
{
    private readonly TestCertificates _authority = new();

    public static TheoryData<string> Servers => ["etcd", "under test"];

    public void Dispose() => _authority.Dispose();

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task The_common_name_is_the_user_over_grpc_and_nobody_over_json(string server)
    {
        ServerTarget target = server == "etcd" ? ServerTarget.Oracle : ServerTarget.UnderTest;
        await using SecureServer secure = await SecureServer.StartAsync(target, _authority, "--trusted-ca-file", _authority.Authority, "--client-cert-auth", "--bcrypt-cost", "4");
        using var http = new HttpClient { BaseAddress = secure.Process.ClientUrl };
        await HttpUsers.EnableAsync(http, "bob");
        (string, string) root = _authority.Issue("root"), bob = _authority.Issue("bob"), stranger = _authority.Issue("stranger");

        Assert.Contains("bob", await RunAsync(root, "user", "list"), StringComparison.Ordinal);
        await RunAsync(root, "role", "add", "r");
        await RunAsync(root, "role", "grant-permission", "r", "readwrite", "own");
        await RunAsync(root, "user", "grant-role", "bob", "r");
        Assert.Contains("OK", await RunAsync(bob, "put", "own", "1"), StringComparison.Ordinal);
        Assert.Contains("permission denied", await RunAsync(bob, "get", "secret"), StringComparison.Ordinal);
        Assert.Contains("permission denied", await RunAsync(bob, "user", "list"), StringComparison.Ordinal);
        Assert.Contains("permission denied", await RunAsync(stranger, "get", "own"), StringComparison.Ordinal);
        // A token takes precedence over the certificate.
        Assert.Contains("permission denied", await RunAsync(root, "get", "secret", "--user", "bob:bob"), StringComparison.Ordinal);
        Assert.Contains("OK", await RunAsync(bob, "put", "secret", "1", "--user", "root:root"), StringComparison.Ordinal);

        // A client certificate does not authenticate a gateway or console request.
        const string Range = """{"key":"c2VjcmV0"}""";
        if (target.IsEtcdNet)
        {
            foreach (string path in (string[])["v3/kv/range", "console/api/kv/range", "console/api/inspection/history"])
            {
                using var error = JsonDocument.Parse(await PostAsync(path, Range));
                Assert.Equal("etcdserver: user name is empty", error.RootElement.GetProperty("message").GetString());
            }
            Assert.Equal("""{"auth_enabled":true}""", (await PostAsync("console/api/inspection/session", "{}")).Trim());
        }
        else
        {
            // etcd's gateway fails differently with a plaintext listener.
            Assert.DoesNotContain("\"kvs\"", await PostAsync("v3/kv/range", Range), StringComparison.Ordinal);
        }

        async Task<string> PostAsync(string path, string body) => (await Command.RunAsync("curl",
        [
            "-sS", "--max-time", "20", "--cacert", _authority.Authority, "--cert", root.Item1, "--key", root.Item2,
            "-H", "X-EtcdNet-Console: 1", "-d", body, $"{secure.Url}/{path}",
        ])).Output;

        async Task<string> RunAsync((string Certificate, string Key) identity, params string[] arguments)
        {
            CommandResult result = await Command.RunAsync(
                EtcdCtlPrograms.Newer, ["--endpoints", secure.Url, "--cacert", _authority.Authority, "--cert", identity.Certificate, "--key", identity.Key, .. arguments],
                environment: EtcdCtlPrograms.Environment);
            return result.Output + result.Error;
        }
    }
}
