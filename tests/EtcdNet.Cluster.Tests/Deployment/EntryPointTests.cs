using System.Text.Json;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Deployment;

/// <summary>
/// Runs the container entry points without containers (see <see cref="ComposedService"/>), using the commands from
/// docker/README.md.
/// </summary>
public sealed partial class EntryPointTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    private string Tls => _directory.At("tls");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task The_image_starts_with_the_environment_of_compose()
    {
        Assert.Contains("CMD [\"/usr/local/bin/etcdnet\"]", DockerFolder.Read("Dockerfile"), StringComparison.Ordinal);
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync(1);
        await using ComposedService member = Service("compose.yaml", network.PlaceOf(0, "etcd"));
        await member.UpAsync(new Dictionary<string, string>());
        await member.UntilHealthyAsync();
        Assert.Equal("OK\n", (await member.ExecAsync("etcdctl", "put", "took", "it")).Output);
        Match check = ImageCheck().Match(DockerFolder.Read("Dockerfile"));
        CommandResult health = await member.ExecAsync(JsonSerializer.Deserialize<string[]>(check.Groups[1].Value)!);
        Assert.True(health.ExitCode == 0, health.Error);
    }

    [Theory]
    [InlineData("", "", "http://etcd:2380")]
    [InlineData("etcd-node=http://localhost:2380", "", "http://localhost:2380")]
    [InlineData("etcd-node=http://etcd:2380", "", "http://etcd:2380")]
    [InlineData("", "http://127.0.0.1:2380", "http://127.0.0.1:2380")]
    public async Task Name_initial_cluster_and_peer_url_follow_each_other(
        string cluster, string peerUrl, string expected)
    {
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync(1);
        await using ComposedService member = Service("compose.yaml", network.PlaceOf(0, "etcd"));
        await member.UpAsync(new Dictionary<string, string>
        {
            ["ETCD_NAME"] = "etcd-node",
            ["ETCD_INITIAL_CLUSTER"] = cluster,
            ["ETCD_INITIAL_ADVERTISE_PEER_URLS"] = peerUrl,
        });
        await member.UntilHealthyAsync();
        CommandResult members = await member.ExecAsync("etcdctl", "member", "list");
        Assert.Contains($", etcd-node, {expected}, ", members.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task With_two_variables_it_has_a_password_and_TLS()
    {
        await MakeCertificatesAsync();
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync(1);
        await using ComposedService member = Service("compose.yaml", network.PlaceOf(0, "etcd"));
        await member.UpAsync(new Dictionary<string, string> { ["ETCD_TLS_DIR"] = "./tls/members", ["ETCD_ROOT_PASSWORD"] = "secret" });
        await member.UntilHealthyAsync();
        Assert.Equal("OK\n", (await ClientAsync("--user", "root:secret")).Output);
        Assert.Contains("user name is empty", (await ClientAsync()).Error, StringComparison.Ordinal);
        Assert.NotEqual(0, (await member.ExecAsync("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:2379/version")).ExitCode);

        // A client outside the container, which does not have the container's environment.
        Task<CommandResult> ClientAsync(params string[] arguments) => member.ExecAsync(
            ["env", "-i", "ETCDCTL_API=3", "/usr/bin/etcdctl", "--endpoints", "https://127.0.0.1:2379", "--cacert", $"{Tls}/ca.crt", .. arguments, "put", "greeting", "hello"]);
    }

    [Fact]
    public async Task A_cluster_that_has_data_goes_over_to_TLS_one_member_at_a_time()
    {
        string[] names = ["etcd1", "etcd2", "etcd3"];
        await MakeCertificatesAsync();
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync(names.Length);
        network.Name(names);
        ComposedService[] members = [.. names.Select((name, number) => Service("compose.cluster.yaml", network.PlaceOf(number, name)))];
        try
        {
            await Task.WhenAll(members.Select(static member => member.UpAsync(new Dictionary<string, string>())));
            await Task.WhenAll(members.Select(static member => member.UntilHealthyAsync()));
            Assert.Equal("OK\n", (await members[0].ExecAsync("etcdctl", "put", "before", "TLS")).Output);
            foreach (var (name, member) in names.Zip(members))
            {
                string id = (await member.ExecAsync("etcdctl", "member", "list")).Lines.Single(line => line.Contains(name, StringComparison.Ordinal)).Split(',')[0];
                CommandResult updated = await member.ExecAsync("etcdctl", "member", "update", id, $"--peer-urls=https://{name}:2380");
                Assert.True(updated.ExitCode == 0, updated.Error);
                await member.UpAsync(new Dictionary<string, string> { ["ETCD_TLS_DIR"] = "./tls/members", ["ETCD_TRUSTED_CA_FILE"] = "/tls/ca.crt" });
                await member.UntilHealthyAsync();
            }

            string[] client = ["--cacert", $"{Tls}/ca.crt", "--cert", $"{Tls}/client.crt", "--key", $"{Tls}/client.key"];
            string all = string.Join(',', names.Select(static name => $"https://{name}:2379"));
            Assert.Equal("before\nTLS\n", (await members[1].ExecAsync(["etcdctl", "--endpoints", all, .. client, "get", "before"])).Output);
            CommandResult health = await members[1].ExecAsync(["etcdctl", "--endpoints", all, .. client, "endpoint", "health", "--cluster"]);
            Assert.Equal((0, 3), (health.ExitCode, (health.Output + health.Error).Split("is healthy").Length - 1));
            Assert.Equal("000", await StatusAsync("https://etcd3:2379/version"));
            Assert.Equal("200", await StatusAsync("https://etcd3:2379/version", "--cert", client[3], "--key", client[5]));
            // The peer port accepts only the members' certificate name, because any accepted peer has full access.
            Assert.Equal("000", await StatusAsync("https://etcd3:2380/version", "--cert", client[3], "--key", client[5]));
            Assert.Equal("200", await StatusAsync("https://etcd3:2380/version", "--cert", $"{Tls}/members/server.crt", "--key", $"{Tls}/members/server.key"));
            Assert.Equal("200", await StatusAsync("http://etcd3:2381/readyz"));
        }
        finally
        {
            foreach (ComposedService member in members)
                await member.DisposeAsync();
        }

        async Task<string> StatusAsync(string url, params string[] arguments) =>
            (await members[0].ExecAsync(["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "--noproxy", "*", "--cacert", $"{Tls}/ca.crt", .. arguments, url])).Output.Trim();
    }

    [GeneratedRegex(@"HEALTHCHECK .* CMD (\[.*\])")]
    private static partial Regex ImageCheck();

    private ComposedService Service(string file, ServerPlace place) => new(file, place, _directory.At($"{place.Name}-data"), $"{Tls}/members");

    private async Task MakeCertificatesAsync()
    {
        Require.Program("curl");
        CommandResult made = await CertificateScriptTests.RunScriptAsync(_directory);
        Assert.True(made.ExitCode == 0, made.Error);
    }
}
