using System.Net;
using dotnet_etcd;
using EtcdNet;

// Runs three embedded members through a failover, and prints what the test checks.

// Windows would search the network for a proxy.
HttpClient.DefaultProxy = new WebProxy();
TimeSpan timeout = TimeSpan.FromMinutes(1);
Console.WriteLine($"windows: {OperatingSystem.IsWindows()}");

string[] directories;
await using (EtcdCluster cluster = await EtcdCluster.StartAsync())
{
    EtcdMember leader = await LeaderAsync(cluster);
    await PutAsync(leader, "before", "1");
    await cluster.KillAsync(leader.Name);
    EtcdMember successor = await LeaderAsync(cluster);
    Console.WriteLine($"new leader: {successor.Name != leader.Name}");
    await PutAsync(successor, "after", "2");

    EtcdMember restarted = await cluster.RestartAsync(leader.Name);
    using var client = new EtcdClient(restarted.ClientUrl);
    Console.WriteLine($"values: {await client.GetValAsync("before")} {await client.GetValAsync("after")}");
    directories = [.. cluster.Members.Select(static member => member.DataDirectory)];
}
Console.WriteLine($"directories left: {directories.Count(Directory.Exists)}");

async Task<EtcdMember> LeaderAsync(EtcdCluster cluster)
{
    using var deadline = new CancellationTokenSource(timeout);
    using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
    while (true)
    {
        if (cluster.Members.FirstOrDefault(static member => member.IsLeader) is { } leader)
            return leader;
        await poll.WaitForNextTickAsync(deadline.Token);
    }
}

async Task PutAsync(EtcdMember member, string key, string value)
{
    using var client = new EtcdClient(member.ClientUrl);
    await client.PutAsync(key, value, deadline: DateTime.UtcNow + timeout);
}
