using EtcdNet.Protocol;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>Tests a cluster whose members communicate over Unix sockets.</summary>
public sealed class SocketMembersTests
{
    [Fact]
    public async Task Members_found_a_cluster_replicate_and_restart_over_unix_sockets()
    {
        using var directory = new TempDirectory();
        // The path contains spaces and is longer than a DNS label.
        string[] urls = [.. Enumerable.Range(0, 3).Select(number => $"unix://{directory.At($"a member that listens at its socket {number}")}")];
        string cluster = string.Join(',', urls.Select(static (url, number) => $"m{number}={url}"));
        await using ProcessCluster members = await ProcessCluster.StartAsync(new()
        {
            Target = ServerTarget.EtcdNet,
            Configure = one => one.Place = one.Place with { PeerUrl = urls[one.Number], InitialCluster = cluster },
        });

        using var first = new EtcdClient(members[0].ClientUrl);
        using var last = new EtcdClient(members[2].ClientUrl);
        _ = (await first.PutAsync("a", "1")).Answer;
        Assert.Equal("1", (await last.RangeAsync("a")).Answer.Kvs.Single().Value.ToStringUtf8());

        await members[2].KillAsync();
        // The stopped member may have been the leader.
        await Deadline.UntilAsync(async () => (await first.PutAsync("a", "2")).Status == GrpcStatus.OK, TimeSpan.FromSeconds(60));
        await members[2].StartAsync();
        Assert.Equal("2", (await last.RangeAsync("a")).Answer.Kvs.Single().Value.ToStringUtf8());
        Assert.Contains(urls[0].Replace(" ", "%20", StringComparison.Ordinal), members[2].Log, StringComparison.Ordinal);
    }
}
