using dotnet_etcd;
using Grpc.Core;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Embedded.Tests;

public abstract class EtcdClusterTests
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task A_cluster_survives_the_death_of_its_leader_and_takes_it_back()
    {
        EtcdCluster cluster = await EtcdCluster.StartAsync();
        Assert.Equal(["m1", "m2", "m3"], cluster.Members.Select(static member => member.Name));
        IReadOnlyList<string> urls = cluster.ClientUrls;
        EtcdMember leader = await LeaderAsync(cluster);
        await PutAsync(leader, "before", "1");

        await cluster.KillAsync(leader.Name);
        Assert.True(leader.Completion.IsCompletedSuccessfully);
        await Remains.AssertThreadsAsync(members: 2);
        await Assert.ThrowsAsync<RpcException>(() => PutAsync(leader, "nobody", "there"));
        EtcdMember successor = await LeaderAsync(cluster);
        Assert.NotEqual(leader.Name, successor.Name);
        await PutAsync(successor, "meanwhile", "2");

        EtcdMember returned = await cluster.RestartAsync(leader.Name);
        Assert.Equal(urls, cluster.ClientUrls);
        Assert.Contains(returned, cluster.Members);
        using (var client = new EtcdClient(returned.ClientUrl))
        {
            Assert.Equal("1", await client.GetValAsync("before"));
            Assert.Equal("2", await client.GetValAsync("meanwhile"));
        }

        await cluster.DisposeAsync();
        await cluster.DisposeAsync();
        await Remains.AssertNoThreadsAsync();
        Assert.All(cluster.Members, static member => Assert.False(Directory.Exists(member.DataDirectory)));
        Assert.All(cluster.ClientUrls, Remains.AssertFree);
    }

    [Fact]
    public async Task A_member_that_runs_is_restarted_in_good_order()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync(1, static options => options.Flags["snapshot-count"] = "100");
        EtcdMember before = Assert.Single(cluster.Members);
        await PutAsync(before, "key", "value");
        EtcdMember after = await cluster.RestartAsync("m1");
        Assert.True(before.Completion.IsCompletedSuccessfully);
        Assert.NotSame(before, after);
        using var client = new EtcdClient(after.ClientUrl);
        Assert.Equal("value", await client.GetValAsync("key"));
    }

    [Fact]
    public async Task A_cluster_starts_whole_or_not_at_all()
    {
        await using EtcdMember other = await EtcdMember.StartAsync();
        EtcdMemberException error = await Assert.ThrowsAsync<EtcdMemberException>(() => EtcdCluster.StartAsync(3, options =>
        {
            if (options.Name == "m2")
                options.ClientUrl = other.ClientUrl;
        }));
        Assert.Contains("member m2 cannot start", error.Message, StringComparison.Ordinal);
        Assert.Contains("address already in use", error.Message, StringComparison.Ordinal);
        await Remains.AssertThreadsAsync(members: 1);
    }

    [Fact]
    public async Task A_cluster_can_be_given_up_while_it_starts()
    {
        using var giveUp = new CancellationTokenSource();
        using var log = new LogLines();
        log.Added = line =>
        {
            if (line.Text.Contains("m3: serving peer traffic", StringComparison.Ordinal))
                giveUp.Cancel();
        };
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => EtcdCluster.StartAsync(3, options => options.LoggerFactory = log, giveUp.Token));
        await Remains.AssertNoThreadsAsync();
    }

    [Fact]
    public async Task A_name_that_no_member_has_is_refused_with_those_there_are()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync(1);
        ArgumentException error = await Assert.ThrowsAsync<ArgumentException>(() => cluster.KillAsync("m7"));
        Assert.Contains("unknown member m7; the members are m1", error.Message, StringComparison.Ordinal);
    }

    private static async Task<EtcdMember> LeaderAsync(EtcdCluster cluster)
    {
        EtcdMember? leader = null;
        await Deadline.UntilAsync(() => Task.FromResult((leader = cluster.Members.FirstOrDefault(static member => member.IsLeader)) is not null), s_timeout);
        return leader!;
    }

    private static async Task PutAsync(EtcdMember member, string key, string value)
    {
        using var client = new EtcdClient(member.ClientUrl);
        await client.PutAsync(key, value, deadline: DateTime.UtcNow + s_timeout);
    }
}
