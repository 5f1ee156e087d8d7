using EtcdNet.Client;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.ClientLibrary;

[DependsOnTime]
public sealed class SingleEndpointTests
{
    private static readonly TimeSpan s_limit = ProcessCluster.Limit;

    [Theory]
    [InlineData("etcdnet", "SIGKILL")]
    [InlineData("etcdnet", "SIGTERM")]
    [InlineData("etcd", "SIGKILL")]
    public async Task Calls_watches_and_locks_survive_a_restart_of_the_only_member(string program, string signal)
    {
        using var limit = new CancellationTokenSource(2 * s_limit);
        CancellationToken stop = limit.Token;
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Size = 1,
            Target = program == "etcd" ? ServerTarget.Oracle : ServerTarget.EtcdNet,
            HasAuthentication = true,
        });
        ServerProcess server = cluster[0];
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [server.ClientUrl.OriginalString],
            User = "root",
            Password = ClusterSecurity.Password,
            RequestTimeout = s_limit,
        });
        await using Session session = await client.OpenSessionAsync(s_limit, stop);
        await using Ownership held = await session.LockAsync("lock", stop);
        long first = await held.PutAsync("key/1", "before", stop);
        await using var changes = client.WatchAsync("key/", first, stop).GetAsyncEnumerator(stop);
        await using var states = client.FollowAsync("key/", stop).GetAsyncEnumerator(stop);
        Assert.True(await changes.MoveNextAsync() && await states.MoveNextAsync());

        await (signal == "SIGKILL" ? server.KillAsync() : server.TerminateAsync());
        await server.StartAsync();

        // The restart has also ended the client's token.
        Assert.Equal(first, (await client.GetAsync("key/1", stop))?.ModRevision);
        long second = await held.PutAsync("key/2", "after", stop);
        Assert.True(await changes.MoveNextAsync());
        Assert.Equal(new Change(ChangeKind.Put, new("key/2", "after", second, second, 1, 0), second), changes.Current);
        while (states.Current.Revision < second)
            Assert.True(await states.MoveNextAsync());
        Assert.Equal(["before", "after"], states.Current.Values.Select(static entry => entry.Value.ToString()));
        Assert.False(held.Lost.IsCancellationRequested);
    }
}
