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
    private const long Bump = 1_000_000_000;

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_last_member_goes_on_alone_with_all_data_and_takes_new_ones(bool keepsRevisions)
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
            string keys = await BumpedCluster.KeysAsync(client);
            ResponseHeader identity = (await client.StatusAsync()).Answer.Header;
            string[] bump = keepsRevisions ? ["--bump-revision=0"] : [];
            string[] recover = ["recover", "--data-dir", members[0].DataDirectory, .. bump];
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
            await using ServerProcess joined = await GrowAsync(members[0], client);
            using var other = new EtcdClient(joined.ClientUrl);
            if (keepsRevisions)
            {
                Assert.Equal(expected, await ServerContents.ReportAsync(other, compacted + 1, last));
                Assert.Equal(last + 1, (await client.PutAsync("on", "and on")).Answer.Header.Revision);
            }
            else
            {
                Assert.Contains(
                    $"The revision was increased to {last + Bump}.\n", done.Output, StringComparison.Ordinal);
                await BumpedCluster.AssertContinuesAsync([members[0], joined], keys, last, last + Bump);
            }
        }
        finally
        {
            foreach (ServerProcess member in members)
                await member.DisposeAsync();
        }
    }

    [Fact]
    public async Task A_second_recovery_continues_above_the_first_and_etcd_opens_its_export()
    {
        ServerTarget.RequireEtcdNet();
        string backups = _directory.At("backups");
        await using ServerProcess member = ServerProcess.Create(
            ServerTarget.EtcdNet, ServerPlace.OnLoopback("m"), _directory.At("data"),
            "--backup-dir", backups, "--backup-interval=1h", "--backup-log");
        await member.StartAsync();
        using var client = new EtcdClient(member.ClientUrl);
        _ = (await client.PutAsync("key", "value")).Answer;
        string keys = await BumpedCluster.KeysAsync(client);
        await (await GrowAsync(member, client)).DisposeAsync();
        await member.KillAsync();
        await Command.RunAsync("cp", ["-a", member.DataDirectory, _directory.At("copy")]);
        Assert.Contains("increased to 1000000002.", await RecoverAsync("data"), StringComparison.Ordinal);

        await member.StartAsync();
        await Deadline.UntilAsync(
            () => Task.FromResult(Directory.GetFiles(backups, "*_1000000002.db").Length > 0), TimeSpan.FromMinutes(1));
        _ = (await client.PutAsync("key", "archived")).Answer;
        await member.TerminateAsync();
        string restored = await EtcdNetCommand.SucceedAsync(
            "snapshot", "restore", backups, "--history=2", "--data-dir", _directory.At("restored"));
        Assert.StartsWith("Restored revision 1000000003 ", restored, StringComparison.Ordinal);
        Assert.Contains("increased to 3000000000,", restored, StringComparison.Ordinal);

        Assert.Contains("increased to 3000000000.", await RecoverAsync("copy"), StringComparison.Ordinal);
        await EtcdNetCommand.SucceedAsync("export", "--data-dir", _directory.At("copy"), _directory.At("etcd"));
        await using ServerProcess etcd =
            ServerProcess.Create(ServerTarget.Oracle, ServerPlace.OnLoopback("m"), _directory.At("etcd"));
        await etcd.StartAsync();
        await BumpedCluster.AssertContinuesAsync([etcd], keys, old: 2, revision: 3_000_000_000);

        async Task<string> RecoverAsync(string data) => (await Command.RunAsync(
            member.Target.Binary, ["recover", "--yes", "--data-dir", _directory.At(data)],
            environment: new Dictionary<string, string> { ["ETCD_BACKUP_DIR"] = backups })).Output;
    }

    [Fact]
    public async Task A_sole_member_increases_its_revision_on_request()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess member = await ServerProcess.StartAsync();
        using var client = new EtcdClient(member.ClientUrl);
        _ = (await client.PutAsync("key", "value")).Answer;
        string keys = await BumpedCluster.KeysAsync(client);
        await member.KillAsync();

        string[] recover = ["recover", "--yes", "--data-dir", member.DataDirectory];
        Assert.Contains("--bump-revision auto", await EtcdNetCommand.SucceedAsync(recover), StringComparison.Ordinal);
        await EtcdNetCommand.SucceedAsync([.. recover, "--bump-revision", "auto"]);
        await EtcdNetCommand.SucceedAsync([.. recover, "--bump-revision", "5"]);
        await member.StartAsync();
        await BumpedCluster.AssertContinuesAsync([member], keys, old: 2, revision: 2 + Bump + 5);
    }

    private static async Task<ServerProcess> GrowAsync(ServerProcess alone, EtcdClient client)
    {
        ServerPlace place = ServerPlace.OnLoopback("new");
        MemberAddResponse added = (await client.Grpc.CallAsync<MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { place.PeerUrl } })).Answer;
        Assert.Equal(2, added.Members.Count);
        place = place with { InitialCluster = $"{alone.Name}={alone.PeerUrl},{place.InitialCluster}" };
        ServerProcess joined =
            ServerProcess.Create(ServerTarget.EtcdNet, place, null, "--initial-cluster-state", "existing");
        await joined.StartAsync();
        return joined;
    }
}
