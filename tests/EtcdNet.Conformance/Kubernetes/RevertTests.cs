using System.Text.Json.Nodes;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Kubernetes;

/// <summary>Undoes a deletion under a running Kubernetes API server.</summary>
public sealed class RevertTests
{
    private const string Prefix = "/registry/configmaps/shop/";
    private const string Encryption = """
        apiVersion: apiserver.config.k8s.io/v1
        kind: EncryptionConfiguration
        resources: [{resources: [secrets], providers: [aescbc: {keys: [{name: k1, secret: AAAAAAAAAAAAAAAAAAAAAA==}]}]}]
        """;

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task Compacted_config_maps_return_from_a_backup_while_other_writes_continue()
    {
        ServerTarget.RequireEtcdNet();
        using var backups = new TempDirectory();
        using var authority = new TestCertificates();
        (string certificate, string key) = authority.Issue("member");
        ServerPlace place = ServerPlace.OnLoopback("member");
        string url = $"https://127.0.0.1:{FreePorts.Take(1)[0]}";
        await using ServerProcess server = ServerProcess.Create(
            ServerTarget.EtcdNet, place, null, "--listen-client-urls", $"http://{place.Endpoint},{url}",
            "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", authority.Authority,
            "--backup-interval=1h", "--backup-log", "--backup-dir", backups.Path);
        await server.StartAsync();
        using var files = new TempDirectory();
        await File.WriteAllTextAsync(files.At("encryption.yaml"), Encryption);
        await using ApiServer api = await ApiServer.StartAsync(
            authority, url, "--encryption-provider-config", files.At("encryption.yaml"));
        await api.RunAsync(null, "create", "namespace", "shop");
        await api.RunAsync(null, "create", "namespace", "other");
        foreach (string name in (string[])["a", "b", "c"])
            await api.RunAsync(null, "create", "-n", "shop", "configmap", name, $"--from-literal=color=red-{name}");
        string expected = await ListAsync("shop"), before = await RevisionAsync();
        string[] revert = ["revert", Prefix, "--to-revision", before, "--yes"];
        using var stop = new CancellationTokenSource();
        Task<int> writer = WriteAsync(api, stop.Token);
        try
        {
            await api.RunAsync(null, "delete", "-n", "shop", "configmaps", "--all");
            Assert.Matches("(?s)ConfigMap.*red-a", (await EtcdnetAsync("diff", Prefix, "--from", before)).Output);
            await EtcdnetAsync("compaction", await RevisionAsync());
            Assert.Contains("has been compacted", (await EtcdnetAsync(revert)).Error, StringComparison.Ordinal);
            Assert.Empty(await ListAsync("shop"));

            // The log reaches the backup directory a few seconds after a write.
            await Deadline.UntilAsync(
                async () => (await EtcdnetAsync([.. revert, "--source", backups.Path])).ExitCode == 0, s_limit);
        }
        finally
        {
            await stop.CancelAsync();
        }
        Assert.Equal(expected, await ListAsync("shop"));
        Assert.Equal(await writer, (await ListAsync("other")).Count(static c => c == ';'));
        await api.RunAsync(null, "label", "-n", "shop", "configmap", "a", "restored=yes");

        string latest = await RevisionAsync();
        await api.RunAsync(null, "create", "-n", "shop", "secret", "generic", "login", "--from-literal=a=b");
        CommandResult secrets = await EtcdnetAsync("diff", "/registry/secrets/", "--from", latest);
        Assert.Matches("(?s)Encrypted by Kubernetes.*aescbc v1.*name: k1", secrets.Output);

        Task<string> ListAsync(string space) => api.RunAsync(
            null, "get", "-n", space, "configmaps", "-o", "jsonpath={range .items[*]}{.metadata.uid}{.data};{end}");

        Task<CommandResult> EtcdnetAsync(params string[] words) => Command.RunAsync(
            ServerTarget.EtcdNet.Binary, [.. words, "--endpoints", server.Endpoint, "--command-timeout=1m"]);

        async Task<string> RevisionAsync() =>
            $"{JsonNode.Parse((await EtcdnetAsync("get", "none", "-w", "json")).Output)!["header"]!["revision"]}";
    }

    private static async Task<int> WriteAsync(ApiServer api, CancellationToken stop)
    {
        int count = 0;
        while (!stop.IsCancellationRequested)
            await api.RunAsync(null, "create", "-n", "other", "configmap", $"map-{count++}");
        return count;
    }
}
