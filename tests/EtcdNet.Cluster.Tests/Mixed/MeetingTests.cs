using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Mixed;

/// <summary>
/// Checks that EtcdNet either joins an etcd cluster or exits with an explanation and leaves the cluster unchanged.
/// </summary>
public sealed class MeetingTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_etcd_below_3_5_is_left_as_it_was_and_a_later_one_gets_a_member(bool isOracle)
    {
        await using ServerProcess etcd = await ServerProcess.StartAsync(isOracle ? ServerTarget.Oracle : ServerTarget.Installed);
        await using ServerProcess ours = await InviteAsync(etcd);
        ours.Launch();
        if (etcd.Target.AtLeast(3, 5))
        {
            await ours.WaitUntilReadyAsync();
        }
        else
        {
            Assert.Equal(1, await ours.WaitForExitAsync());
            Assert.Contains($"({etcd.PeerUrl}) runs etcd {etcd.Target.Version}; EtcdNet needs 3.5.0 or later on every member", ours.Log, StringComparison.Ordinal);
            Assert.False(Directory.Exists(ours.DataDirectory));
        }

        // Restart etcd so that it replays everything that was written to its log.
        await etcd.KillAsync();
        await etcd.StartAsync();
        await PutAsync(etcd, "after");
        if (etcd.Target.AtLeast(3, 5))
        {
            // This entry follows the v2-format entries that etcd 3.5 and earlier write.
            using var client = new EtcdClient(ours.ClientUrl);
            var read = new RangeRequest { Key = ByteString.CopyFromUtf8("after"), Serializable = true };
            await Deadline.UntilAsync(async () => (await client.RangeAsync(read)).Answer.Count == 1, _limit);
        }
    }

    [Fact]
    public async Task A_founder_may_come_after_the_founders_that_run_etcd()
    {
        ServerPlace[] places = [.. Enumerable.Range(0, 3).Select(static number => ServerPlace.OnLoopback($"m{number}"))];
        string all = string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));
        await using ServerProcess first = Founder(ServerTarget.Oracle, 0), second = Founder(ServerTarget.Oracle, 1), ours = Founder(ServerTarget.EtcdNet, 2);
        first.Launch();
        await second.StartAsync();
        await PutAsync(second, "before");
        ours.Launch();
        await ours.WaitUntilReadyAsync();
        using var client = new EtcdClient(ours.ClientUrl);
        Assert.Equal("before", (await client.RangeAsync("before")).Answer.Kvs.Single().Value.ToStringUtf8());

        ServerProcess Founder(ServerTarget target, int number) => ServerProcess.Create(target, places[number] with { InitialCluster = all });
    }

    /// <summary>Adds a learner to a single-member cluster without starting it.</summary>
    private static async Task<ServerProcess> InviteAsync(ServerProcess etcd)
    {
        var place = ServerPlace.OnLoopback("ours");
        using var client = new EtcdClient(etcd.ClientUrl);
        var added = await client.Grpc.CallAsync<MemberAddResponse>(
            "/etcdserverpb.Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { place.PeerUrl }, IsLearner = true });
        Assert.Equal(2, added.Answer.Members.Count);
        string all = $"{etcd.Name}={etcd.PeerUrl},{place.Name}={place.PeerUrl}";
        return ServerProcess.Create(ServerTarget.EtcdNet, place with { InitialCluster = all }, null, "--initial-cluster-state", "existing");
    }

    private static async Task PutAsync(ServerProcess server, string key)
    {
        using var client = new EtcdClient(server.ClientUrl);
        Assert.Equal(Protocol.GrpcStatus.OK, (await client.PutAsync(key, key)).Status);
    }
}
