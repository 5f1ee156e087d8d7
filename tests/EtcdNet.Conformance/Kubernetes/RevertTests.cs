using System.Text.Json.Nodes;
using EtcdNet.Conformance.Packages;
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
    public async Task The_manual_finds_who_deleted_config_maps_and_restores_them_beside_newer_ones()
    {
        ServerTarget.RequireEtcdNet();
        using var files = new TempDirectory();
        using var authority = new TestCertificates();
        (string certificate, string key) = authority.Issue("member");
        ServerPlace place = ServerPlace.OnLoopback("member");
        string url = $"https://127.0.0.1:{FreePorts.Take(1)[0]}";
        await using ServerProcess server = ServerProcess.Create(
            ServerTarget.EtcdNet, place, null, "--listen-client-urls", $"http://{place.Endpoint},{url}",
            "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", authority.Authority,
            "--backup-interval=1h", "--backup-log", "--backup-dir", files.At("backups"),
            "--client-cert-auth", "--etcdnet-audit-log", files.At("audit.log"));
        await server.StartAsync();
        await File.WriteAllTextAsync(files.At("encryption.yaml"), Encryption);
        await using ApiServer api = await ApiServer.StartAsync(
            authority, url, "--encryption-provider-config", files.At("encryption.yaml"));
        await api.RunAsync(null, "create", "namespace", "shop");
        await api.RunAsync(null, "create", "namespace", "other");
        foreach (string name in (string[])["a", "b", "c"])
            await api.RunAsync(null, "create", "-n", "shop", "configmap", name, $"--from-literal=color=red-{name}");
        string expected = await ListAsync("shop"), before = await RevisionAsync();
        using var stop = new CancellationTokenSource();
        Task<int> writer = WriteAsync(api, stop.Token);
        try
        {
            await api.RunAsync(null, "delete", "-n", "shop", "configmaps", "--all");
            Assert.Matches("(?s)ConfigMap.*red-a", (await EtcdnetAsync("diff", Prefix, "--from", before)).Output);
            await api.RunAsync(null, "create", "-n", "shop", "configmap", "newer", "--from-literal=color=green");
            expected += await ListAsync("shop");
            await EtcdnetAsync("compaction", await RevisionAsync());
            await FollowManualAsync(files.Path, server.Endpoint);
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

    /// <summary>Finds the deletions in the audit log, and restores the state before the first from backups.</summary>
    private static async Task FollowManualAsync(string folder, string endpoint)
    {
        string[] page = await File.ReadAllLinesAsync(Path.Combine(PackageScript.Repository, "docs/operations/undo.md"));
        long revision = 0;
        string[] lines = [];
        await Deadline.UntilAsync(
            async () => (lines = (await RunAsync("grep -F")).Output.TrimEnd().Split('\n')).Length == 3, s_limit);
        JsonNode first = JsonNode.Parse(lines[0])!;
        Assert.Equal("kube-apiserver-etcd-client", (string?)first["certificate"]);
        Assert.InRange((DateTimeOffset)first["ts"]!, DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow);
        revision = lines.Min(static line => (long)JsonNode.Parse(line)!["revision"]!) - 1;

        CommandResult live = await RunAsync("etcdnet revert /app/ --to-revision $REV --keep-newer");
        Assert.Contains("has been compacted", live.Error, StringComparison.Ordinal);
        // The log reaches the backup directory a few seconds after a write.
        await Deadline.UntilAsync(
            async () => (await RunAsync("etcdnet revert /app/ --source backups")).ExitCode == 0, s_limit);

        Task<CommandResult> RunAsync(string start) => Command.RunAsync("bash",
        [
            "-c", $"cd \"$1\"; REV={revision}\n"
                + $"etcdnet() {{ \"$0\" \"$@\" --endpoints {endpoint} --command-timeout=1m; }}\n"
                + page.First(line => line.StartsWith(start, StringComparison.Ordinal))
                    .Replace("/app/", Prefix, StringComparison.Ordinal),
            ServerTarget.EtcdNet.Binary, folder,
        ]);
    }

    private static async Task<int> WriteAsync(ApiServer api, CancellationToken stop)
    {
        int count = 0;
        while (!stop.IsCancellationRequested)
            await api.RunAsync(null, "create", "-n", "other", "configmap", $"map-{count++}");
        return count;
    }
}
