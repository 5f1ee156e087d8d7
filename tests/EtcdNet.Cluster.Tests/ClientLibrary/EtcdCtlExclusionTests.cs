using EtcdNet.Client;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.ClientLibrary;

/// <summary>The client's locks and elections beside those of etcdctl, which uses Go's concurrency package.</summary>
public sealed class EtcdCtlExclusionTests
{
    private const string Name = "office";

    private static readonly TimeSpan s_limit = ProcessCluster.Limit;

    [Theory]
    [InlineData("etcdnet", "lock")]
    [InlineData("etcdnet", "elect")]
    [InlineData("etcd", "lock")]
    [InlineData("etcd", "elect")]
    public async Task The_client_and_etcdctl_wait_for_each_other(string program, string command)
    {
        using var limit = new CancellationTokenSource(2 * s_limit);
        CancellationToken stop = limit.Token;
        await using var server =
            await ServerProcess.StartAsync(program == "etcd" ? ServerTarget.Oracle : ServerTarget.EtcdNet);
        await using var client = new EtcdClient(server.ClientUrl.OriginalString);
        await using Session session = await client.OpenSessionAsync(s_limit, stop);
        string[] arguments = command == "lock" ? ["lock", Name] : ["elect", Name, "etcdctl"];

        await using Command first = Start(server, arguments);
        string firstKey = await first.ReadLineAsync(s_limit);
        Task<Ownership> acquiring =
            command == "lock" ? session.LockAsync(Name, stop) : session.CampaignAsync(Name, "client", stop);
        await UntilWatchedAsync(server, acquiring);
        Assert.False(acquiring.IsCompleted, "the client did not wait for etcdctl");
        long firstToken = (await client.GetAsync(firstKey, stop))!.CreateRevision;

        await InterruptAsync(first);
        await using Ownership held = await acquiring;
        Assert.True(held.FencingToken > firstToken);

        await using Command second = Start(server, arguments);
        await using var queue = client.FollowAsync($"{Name}/", stop).GetAsyncEnumerator(stop);
        while (await queue.MoveNextAsync() && queue.Current.Count < 2)
            Assert.False(second.HasExited);
        // The observer gives the verdict of the Go package on the queue.
        await using (Command observer = Start(server, "elect", Name, "--listen"))
            Assert.Equal($"{Name}/{session.LeaseId:x}", await observer.ReadLineAsync(s_limit));
        await held.PutAsync("guarded", "still the holder", stop);
        Assert.Empty(second.TakeLines());

        await held.DisposeAsync();
        string secondKey = await second.ReadLineAsync(s_limit);
        await using var leaders = client.ObserveLeaderAsync(Name, stop).GetAsyncEnumerator(stop);
        Assert.True(await leaders.MoveNextAsync());
        Entry leader = leaders.Current;
        Assert.Equal((secondKey, command == "lock" ? "" : "etcdctl"), ($"{leader.Key}", $"{leader.Value}"));
    }

    private static Command Start(ServerProcess server, params string[] arguments) =>
        Command.Start(ServerTarget.Oracle.Tool("etcdctl"), ["--endpoints", server.Endpoint, .. arguments]);

    private static async Task InterruptAsync(Command etcdctl)
    {
        await Command.RunAsync("kill", ["-INT", $"{etcdctl.Id}"]);
        await etcdctl.FinishAsync(s_limit);
    }

    /// <summary>Waits until a candidate watches its predecessor, which shows that it has decided to wait.</summary>
    private static async Task UntilWatchedAsync(ServerProcess server, Task candidate)
    {
        using var http = new HttpClient();
        await Deadline.UntilAsync(
            async () => candidate.IsCompleted || (await http.GetStringAsync(new Uri(server.ClientUrl, "/metrics")))
                .Contains("\netcd_debugging_mvcc_watcher_total 1\n", StringComparison.Ordinal),
            s_limit);
    }
}
