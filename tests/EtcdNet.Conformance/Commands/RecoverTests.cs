using EtcdNet.Conformance.Maintenance;
using EtcdNet.Conformance.Takeover;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>
/// Tests recovery from permanent loss of two of three members. The survivor forms a cluster and accepts new members.
/// </summary>
public sealed class RecoverTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task The_last_member_goes_on_alone_with_all_data_and_takes_new_ones()
    {
        ServerTarget.RequireEtcdNet();
        ServerPlace[] places = EtcdDirectory.ThreePlaces();
        ServerProcess[] members = [.. places.Select(place => ServerProcess.Create(ServerTarget.EtcdNet, place, _directory.At(place.Name)))];
        try
        {
            foreach (ServerProcess member in members)
                member.Launch();
            await Task.WhenAll(members.Select(static member => member.WaitUntilReadyAsync()));
            using var client = new EtcdClient(members[0].ClientUrl);
            (long compacted, long last) = await ServerContents.FillAsync(client, new Random(TestSeed.Next()), keys: 500, txns: 20);
            string expected = await ServerContents.ReportAsync(client, compacted + 1, last);
            ResponseHeader identity = (await client.StatusAsync()).Answer.Header;
            string[] recover = ["recover", "--data-dir", members[0].DataDirectory];
            await EtcdNetCommand.AssertRefusedAsync("is in use", [.. recover, "--yes"]);
            foreach (ServerProcess member in members)
                await member.KillAsync();

            CommandResult asked = await Command.RunAsync(ServerTarget.EtcdNet.Binary, recover, "no\n");
            Assert.Equal((1, "Nothing was changed.\n"), (asked.ExitCode, asked.Error));
            Assert.Contains($"Member {identity.MemberId:x} of cluster {identity.ClusterId:x}\n", asked.Output, StringComparison.Ordinal);
            Assert.Matches("\n  history     [0-9a-f]{16}\n", asked.Output);
            Assert.Contains($"  revision    {last}, with ", asked.Output, StringComparison.Ordinal);
            Assert.All(places, place => Assert.Contains($" {place.Name} {place.PeerUrl}", asked.Output, StringComparison.Ordinal));
            CommandResult done = await Command.RunAsync(ServerTarget.EtcdNet.Binary, recover, "y\n");
            Assert.True(done.ExitCode == 0, done.Error + done.Output);
            Assert.Contains("there is nothing to recover", await EtcdNetCommand.SucceedAsync(recover), StringComparison.Ordinal);

            await members[0].StartAsync();
            Assert.Equal(expected, await ServerContents.ReportAsync(client, compacted + 1, last));
            Assert.Equal(last + 1, (await client.PutAsync("on", "and on")).Answer.Header.Revision);
            await AssertGrowsAsync(members[0], client);
        }
        finally
        {
            foreach (ServerProcess member in members)
                await member.DisposeAsync();
        }
    }

    private static async Task AssertGrowsAsync(ServerProcess alone, EtcdClient client)
    {
        ServerPlace place = ServerPlace.OnLoopback("new");
        MemberAddResponse added = (await client.Grpc.CallAsync<MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { place.PeerUrl } })).Answer;
        Assert.Equal(2, added.Members.Count);
        place = place with { InitialCluster = $"{alone.Name}={alone.PeerUrl},{place.InitialCluster}" };
        await using ServerProcess joined = ServerProcess.Create(ServerTarget.EtcdNet, place, null, "--initial-cluster-state", "existing");
        await joined.StartAsync();
        using var other = new EtcdClient(joined.ClientUrl);
        Assert.Equal("and on", (await other.RangeAsync("on")).Answer.Kvs.Single().Value.ToStringUtf8());
    }
}
