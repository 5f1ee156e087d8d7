using System.Net;
using System.Text.Json;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Kubernetes;

/// <summary>
/// Runs an old and a new API server on three members with mutual TLS, and one on a replica alone. All have default
/// settings.
/// </summary>
[DependsOnTime]
public sealed class LeaderFailureTests
{
    private const string Path = "/api/v1/namespaces/kube-system/secrets";
    private const int Batch = 20;

    [Theory]
    [InlineData(ApiServer.Oldest)]
    [InlineData(ApiServer.Newest)]
    public async Task An_API_server_creates_lists_and_watches_through_a_leader_failure(string version)
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { HasTls = true });
        await RunAsync(cluster, cluster.Members, version);
    }

    [Fact]
    public async Task An_API_server_needs_only_a_replica()
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { HasTls = true, Replicas = 1 });
        await RunAsync(cluster, cluster.Replicas, ApiServer.Newest);
    }

    private static async Task RunAsync(ProcessCluster cluster, IEnumerable<ClusterMember> serving, string version)
    {
        string endpoints = string.Join(',', serving.Select(static member => member.Server.ClientUrl.OriginalString));
        await using ApiServer api = await ApiServer.StartAsync(version, cluster.Security.Authority, endpoints);
        JsonElement reported = await api.GetAsync("/version");
        Assert.StartsWith($"v{version}.", reported.GetProperty("gitVersion").GetString(), StringComparison.Ordinal);
        await using var informer = new Informer(api, Path);
        List<string> names = [];

        await informer.WatchingAsync();
        await CreateAsync(Batch);
        await VerifyAsync();

        Task killing = cluster.KillLeaderAsync();
        while (!killing.IsCompleted)
            await CreateAsync(1);
        await killing;
        await CreateAsync(Batch);
        await VerifyAsync();
        Assert.Single(cluster, static member => !member.IsRunning);

        async Task CreateAsync(int count)
        {
            for (int i = 0; i < count; i++)
            {
                names.Add($"s{names.Count:00000}");
                await CreateOneAsync(api, names[^1]);
            }
        }

        async Task VerifyAsync()
        {
            // A new list would hide a watch that no longer works, so the last object has to arrive in an event.
            await Deadline.UntilAsync(
                async () =>
                {
                    await CreateAsync(1);
                    return await informer.ReceiveAsync(names[^1]);
                },
                ProcessCluster.Limit,
                "an event");
            Assert.Equal(names, informer.Names);
            Assert.Equal(names, Informer.NamesIn(await api.GetAsync(Path)));
        }
    }

    /// <summary>Repeats a request that fails. One that was in flight at the failure may have been applied.</summary>
    private static Task CreateOneAsync(ApiServer api, string name)
    {
        HttpStatusCode? status = null;
        return Deadline.UntilAsync(
            async () =>
            {
                bool isRepeated = status is not null;
                status = await api.SendAsync(HttpMethod.Post, Path, Manifests.Named(name));
                Assert.False(status == HttpStatusCode.Conflict && !isRepeated, $"{name} was created twice");
                return status is HttpStatusCode.Created or HttpStatusCode.Conflict;
            },
            ProcessCluster.Limit,
            () => $"the creation of {name}, which last returned {status}");
    }
}
