using EtcdNet.Conformance.LanguageClients;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Xunit.Abstractions;

namespace EtcdNet.Conformance.Faults;

/// <summary>Compares what real clients of one follower experience on etcd and here while its disk pauses.</summary>
[Trait("needs", "tools")]
public sealed class DiskPauseTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(4)]
    [InlineData(13)]
    public async Task No_client_does_worse_than_on_etcd(int seconds)
    {
        ServerTarget.RequireEtcdNet();
        ServerTarget[] servers = [ServerTarget.Oracle, ServerTarget.UnderTest];

        string[][] failures = await Task.WhenAll(servers.Select(server => RunAsync(server, seconds)));

        output.WriteLine($"etcd: {string.Join(", ", failures[0])}\nEtcdNet: {string.Join(", ", failures[1])}");
        Assert.Empty(failures[1].Except(failures[0]));
    }

    private static async Task<string[]> RunAsync(ServerTarget server, int seconds)
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new(test: $"{seconds}s-{server.Name.Split(' ')[0]}") { Target = server, Disks = ClusterDisks.Data });
        ClusterMember leader = await cluster.LeaderAsync();
        ClusterMember paused = cluster.Members[(leader.Number + 1) % cluster.Count];
        SteadyClient[] clients = SteadyClient.StartAll(paused.Server.Endpoint);
        try
        {
            Assert.Empty(await ForAllAsync(static client => client.CallAsync()));
            using var http = new HttpClient { BaseAddress = paused.Server.ClientUrl };
            await Deadline.UntilAsync(
                async () => (await http.GetStringAsync("/metrics")).Split('\n')
                    .Contains($"etcd_debugging_mvcc_watcher_total {clients.Length}"),
                ProcessCluster.Limit);
            await CompactAsync(leader);

            await paused.Disk!.FreezeAsync();
            Task pause = PauseAsync(paused, seconds);
            Task nearEnd = SimulatedDelay.PassAsync(TimeSpan.FromSeconds(seconds - 3));
            await CompactAsync(leader);
            // Calls that wait for longer than the request timeout fail on both servers, so these start near the end.
            await CompactUntilAsync(leader, nearEnd);
            Task<string[]> during = ForAllAsync(static client => client.CallAsync());
            await CompactUntilAsync(leader, pause);

            string[] failures = await during;
            await leader.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = ByteString.CopyFromUtf8("idle") });
            return [.. failures, .. await ForAllAsync(static client => client.WatchAsync())];
        }
        finally
        {
            foreach (SteadyClient client in clients)
                await client.DisposeAsync();
        }

        async Task<string[]> ForAllAsync(Func<SteadyClient, Task<IEnumerable<string>>> action) =>
            [.. (await Task.WhenAll(clients.Select(action))).SelectMany(static failures => failures)];
    }

    private static async Task PauseAsync(ClusterMember member, int seconds)
    {
        await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(seconds));
        await member.Disk!.ThawAsync();
    }

    private static async Task CompactUntilAsync(ClusterMember leader, Task until)
    {
        while (await Task.WhenAny(until, SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(500))) != until)
            await CompactAsync(leader);
        await until;
    }

    private static async Task CompactAsync(ClusterMember leader)
    {
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("other") };
        long revision = (await leader.CallAsync<PutResponse>("KV/Put", put)).Header.Revision;
        await leader.CallAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = revision });
    }
}
