using System.Text.Json;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Kubernetes;

/// <summary>
/// Uses kubectl against a real Kubernetes API server that stores its objects in the server under test.
/// </summary>
public sealed class KubernetesTests(KubernetesCluster cluster) : IClassFixture<KubernetesCluster>
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);
    private ApiServer Api => cluster.Api;

    [Fact]
    public async Task Objects_are_applied_changed_by_several_and_deleted()
    {
        await Api.RunAsync(null, "create", "namespace", "shop");
        await Api.RunAsync(Manifests.Deployment(2), "apply", "-n", "shop", "--server-side", "-f", "-");
        CommandResult conflict = await Api.TryAsync(Manifests.Deployment(3), "apply", "-n", "shop", "--server-side", "--field-manager", "other", "-f", "-");
        Assert.Contains("conflict with \"kubectl\": .spec.replicas", conflict.Error, StringComparison.Ordinal);

        string read = await Api.RunAsync(null, "get", "-n", "shop", "deployment", "web", "-o", "json");
        await Api.RunAsync(null, "scale", "-n", "shop", "deployment/web", "--replicas", "5");
        CommandResult late = await Api.TryAsync(read, "replace", "-f", "-");
        Assert.Contains("the object has been modified", late.Error, StringComparison.Ordinal);

        await Api.RunAsync(null, "patch", "-n", "shop", "deployment", "web", "--type", "merge", "-p", """{"metadata":{"finalizers":["example.com/hold"]}}""");
        await Api.RunAsync(null, "delete", "-n", "shop", "deployment", "web", "--wait=false");
        Assert.Equal("5 [\"example.com/hold\"]", await Api.RunAsync(null, "get", "-n", "shop", "deployment", "web", "-o", "jsonpath={.spec.replicas} {.metadata.finalizers}"));
        await Api.RunAsync(null, "patch", "-n", "shop", "deployment", "web", "--type", "merge", "-p", """{"metadata":{"finalizers":null}}""");
        Assert.Contains("NotFound", (await Api.TryAsync(null, "get", "-n", "shop", "deployment", "web")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stored_object_is_described()
    {
        ServerTarget.RequireEtcdNet();
        string time = await Api.RunAsync(
            null, "create", "namespace", "shown", "-o", "jsonpath={.metadata.creationTimestamp}");
        using var client = new GrpcTestClient((await cluster.LeaderAsync()).ClientUrl);
        var request = new DescribeRequest { Key = ByteString.CopyFromUtf8("/registry/namespaces/shown") };
        string text = (await client.CallAsync<DescribeResponse>("/etcdnetpb.Inspection/Describe", request)).Answer.Text;
        Assert.StartsWith("apiVersion: v1\nkind: Namespace\nmetadata:\n  name: shown", text, StringComparison.Ordinal);
        Assert.Contains($"{time}\n  labels:\n    kubernetes.io/metadata.name: shown\n", text, StringComparison.Ordinal);
        Assert.EndsWith("3:\n  1: Active\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Kinds_can_be_added()
    {
        await Api.RunAsync(null, "create", "namespace", "harbour");
        await Api.RunAsync(Manifests.Boats, "apply", "-f", "-");
        await Deadline.UntilAsync(async () => (await Api.TryAsync(Manifests.Boat, "apply", "-n", "harbour", "-f", "-")).ExitCode == 0, _limit);
        Assert.Equal("7", await Api.RunAsync(null, "get", "-n", "harbour", "boats", "-o", "jsonpath={.items[*].spec.size}"));
    }

    /// <summary>
    /// The API server serves consistent lists from its cache only if etcd supports watch progress requests.
    /// </summary>
    [Fact]
    public async Task Lists_come_from_the_cache_and_are_current()
    {
        await Api.RunAsync(null, "create", "namespace", "library");
        await Api.RunAsync(Manifests.Plain("ConfigMap", ["a", "b"]), "create", "-n", "library", "-f", "-");
        Assert.Equal(["a", "b"], Names(await Api.GetAsync("/api/v1/namespaces/library/configmaps")));

        string[] reads = [.. (await Api.GetTextAsync("/metrics")).Split('\n').Where(static line => line.StartsWith("apiserver_watch_cache_consistent_read_total{", StringComparison.Ordinal))];
        Assert.Contains(reads, static line => line.Contains("resource=\"configmaps\",success=\"true\"", StringComparison.Ordinal));
        Assert.DoesNotContain(reads, static line => line.Contains("fallback=\"true\"", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Chunks_are_of_one_revision_until_it_is_compacted_and_events_expire()
    {
        const string Secrets = "/api/v1/namespaces/archive/secrets?limit=2";
        await Api.RunAsync(null, "create", "namespace", "archive");
        await Api.RunAsync(Manifests.Event("archive"), "create", "-n", "archive", "-f", "-");
        await Api.RunAsync(Manifests.Plain("Secret", ["a", "b", "c", "d"]), "create", "-n", "archive", "-f", "-");

        JsonElement first = (await Api.GetAsync(Secrets)).GetProperty("metadata");
        string next = $"{Secrets}&continue={Uri.EscapeDataString(first.GetProperty("continue").GetString()!)}";
        Assert.Equal(2, first.GetProperty("remainingItemCount").GetInt32());
        await Api.RunAsync(null, "delete", "-n", "archive", "secret", "d");
        Assert.Equal(["c", "d"], Names(await Api.GetAsync(next)));

        await Deadline.UntilAsync(async () => (await Api.GetAsync(next)) is var answer && answer.TryGetProperty("reason", out JsonElement reason) && reason.GetString() == "Expired", _limit);
        await Deadline.UntilAsync(async () => Names(await Api.GetAsync("/api/v1/namespaces/archive/events")).Length == 0, _limit);
    }

    [Fact]
    public async Task What_was_acknowledged_outlives_the_leader()
    {
        string[] names = [.. Enumerable.Range(0, 150).Select(static n => $"c{n:000}")];
        await Api.RunAsync(null, "create", "namespace", "crash");
        Command watch = StartWatch();
        await using Command create = Api.Start("create", "-n", "crash", "-f", "-");
        await create.Input.WriteAsync(Manifests.Plain("Secret", names));
        create.Input.Close();
        var acknowledged = new List<string>();
        while (acknowledged.Count < 30)
            acknowledged.Add(await create.ReadLineAsync());

        ServerProcess leader = await cluster.LeaderAsync();
        await leader.KillAsync();
        CommandResult rest = await create.FinishAsync(_limit);
        acknowledged.AddRange(rest.Lines);
        // A request in flight at that moment may have failed and still have been applied.
        string[] unknown = [.. names.Except(acknowledged.Select(static line => line.Split('/', ' ')[1]))];
        Assert.True(unknown.Length < 10, rest.Error);
        Assert.Equal("ok", await Api.GetTextAsync("/readyz/etcd"));
        string[] found = Names(await Api.GetAsync("/api/v1/namespaces/crash/secrets"));
        Assert.Equal(names.Except(unknown), found.Except(unknown));

        Assert.Equal(found, await SeenAsync(watch, found.Length));
        await leader.StartAsync();
    }

    private Command StartWatch() => Api.Start("get", "-n", "crash", "secrets", "--watch", "--no-headers", "-o", "custom-columns=:.metadata.name");

    /// <summary>
    /// Collects the names that a watch reports. Restarts kubectl if needed, because the API server may end a watch
    /// whose member has no leader.
    /// </summary>
    private async Task<SortedSet<string>> SeenAsync(Command watch, int count)
    {
        var seen = new SortedSet<string>(StringComparer.Ordinal);
        while (seen.Count < count)
        {
            try
            {
                string name = await watch.ReadLineAsync();
                // The error that ended the watch is an object without a name.
                if (name != "<none>")
                    seen.Add(name);
            }
            catch (InvalidOperationException)
            {
                await watch.DisposeAsync();
                watch = StartWatch();
            }
        }
        await watch.DisposeAsync();
        return seen;
    }

    private static string[] Names(JsonElement list) => [.. list.GetProperty("items").EnumerateArray().Select(static item => item.GetProperty("metadata").GetProperty("name").GetString()!)];
}
