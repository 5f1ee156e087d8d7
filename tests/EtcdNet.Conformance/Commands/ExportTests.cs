using EtcdNet.Conformance.Maintenance;
using EtcdNet.Conformance.Takeover;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>
/// Tests that a real etcd starts from a stopped member's exported data, with the same member and cluster IDs.
/// </summary>
public sealed class ExportTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Etcd_goes_on_from_a_member_that_was_alone(bool killed)
    {
        ServerTarget.RequireEtcdNet();
        ServerPlace place = ServerPlace.OnLoopback("m1");
        string[] log = killed ? ["--wal-dir", _directory.At("log")] : [];
        await using ServerProcess member = ServerProcess.Create(ServerTarget.EtcdNet, place, _directory.At("ours"), log);
        await member.StartAsync();
        using var client = new EtcdClient(member.ClientUrl);
        await ServerContents.AddUsersAsync(client);
        (long compacted, long last) = await ServerContents.FillAsync(client, new Random(TestSeed.Next()), keys: 1000, txns: 30);
        string expected = await ServerContents.ReportAsync(client, compacted + 1, last);
        ResponseHeader identity = (await client.StatusAsync()).Answer.Header;
        await EtcdNetCommand.AssertRefusedAsync("is in use", ["export", "--data-dir", member.DataDirectory, .. log, _directory.At("etcd")]);
        Assert.False(Directory.Exists(_directory.At("etcd")));
        if (killed)
            await member.KillAsync();
        else
            await member.TerminateAsync();

        string said = await EtcdNetCommand.SucceedAsync(["export", "--data-dir", member.DataDirectory, .. log, _directory.At("etcd")]);
        Assert.Contains($"member {identity.MemberId:x} of cluster {identity.ClusterId:x} (1 members) at revision {last}", said, StringComparison.Ordinal);
        await EtcdNetCommand.AssertRefusedAsync("not empty", ["export", "--data-dir", member.DataDirectory, .. log, _directory.At("etcd")]);
        await using (ServerProcess etcd = ServerProcess.Create(ServerTarget.Oracle, place, _directory.At("etcd")))
        {
            await etcd.StartAsync();
            Assert.Equal(expected, await ServerContents.ReportAsync(client, compacted + 1, last));
            ResponseHeader now = (await client.StatusAsync()).Answer.Header;
            Assert.Equal((identity.MemberId, identity.ClusterId), (now.MemberId, now.ClusterId));
            Assert.Equal(last + 1, (await client.PutAsync("on", "and on")).Answer.Header.Revision);
            await etcd.TerminateAsync();
            await etcd.StartAsync();
            Assert.Equal("and on", (await client.RangeAsync("on")).Answer.Kvs.Single().Value.ToStringUtf8());
        }
        // The export must not change the source directory.
        await member.StartAsync();
        Assert.Equal(expected, await ServerContents.ReportAsync(client, compacted + 1, last));
    }

    /// <summary>
    /// Kills members during writes, so each has entries after its checkpoint that it may not know to be committed.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Members_of_three_go_on_as_etcds(int count)
    {
        ServerTarget.RequireEtcdNet();
        ServerPlace[] places = EtcdDirectory.ThreePlaces();
        ServerProcess[] members = [.. places.Select(place => ServerProcess.Create(ServerTarget.EtcdNet, place, _directory.At(place.Name), "--snapshot-count", "100"))];
        try
        {
            foreach (ServerProcess member in members)
                member.Launch();
            await Task.WhenAll(members.Select(static member => member.WaitUntilReadyAsync()));
            using var client = new EtcdClient(members[^1].ClientUrl);
            if (count < members.Length)
                await DowngradeAsync(members[^1]);
            (long compacted, _) = await ServerContents.FillAsync(client, new Random(TestSeed.Next()), keys: 500, txns: 20);
            long last = 0;
            for (int i = 0; i < 250; i++)
                last = (await client.PutAsync($"acknowledged{i}", "v")).Answer.Header.Revision;
            Task<PutResponse[]> unanswered = Task.WhenAll(Enumerable.Range(0, 50).Select(async i => (await client.PutAsync($"more{i}", "v")).Answer));
            for (int i = 0; i < count; i++)
                members[i].SendKill();
            await Task.WhenAll(members.Take(count).Select(static member => member.WaitForExitAsync()));
            await Task.WhenAny(unanswered);
            if (count < members.Length)
                Assert.All(Enumerable.Range(0, 10), i => client.PutAsync($"without{i}", "v").GetAwaiter().GetResult());
            for (int i = 0; i < count; i++)
            {
                await EtcdNetCommand.SucceedAsync("export", "--data-dir", members[i].DataDirectory, _directory.At($"etcd{i}"));
                await members[i].DisposeAsync();
                members[i] = ServerProcess.Create(ServerTarget.Oracle, places[i], _directory.At($"etcd{i}"));
                members[i].Launch();
            }
            await Task.WhenAll(members.Take(count).Select(static member => member.WaitUntilReadyAsync()));
            await AssertEqualAsync(members, compacted + 1, last);
        }
        finally
        {
            foreach (ServerProcess member in members)
                await member.DisposeAsync();
        }
    }

    /// <summary>Downgrades the cluster to 3.5, because etcd 3.5 exits in a cluster with version 3.6.</summary>
    private static async Task DowngradeAsync(ServerProcess member)
    {
        using var client = new EtcdClient(member.ClientUrl);
        var request = new DowngradeRequest { Action = DowngradeRequest.Types.DowngradeAction.Enable, Version = "3.5" };
        Assert.NotNull((await client.Grpc.CallAsync<DowngradeResponse>("/etcdserverpb.Maintenance/Downgrade", request)).Answer);
        using var http = new HttpClient();
        await Deadline.UntilAsync(async () => (await http.GetStringAsync(new Uri(member.ClientUrl, "/version"))).Contains("\"etcdcluster\":\"3.5.0\"", StringComparison.Ordinal), s_limit);
    }

    private static async Task AssertEqualAsync(ServerProcess[] members, long first, long last)
    {
        using var writer = new EtcdClient(members[0].ClientUrl);
        long end = (await writer.PutAsync("on", "and on")).Answer.Header.Revision;
        Assert.True(end > last, $"revision {end} after {last}");
        var reports = new List<string>();
        foreach (ServerProcess member in members)
        {
            using var client = new EtcdClient(member.ClientUrl);
            await Deadline.UntilAsync(async () => (await client.StatusAsync()).Answer.Header.Revision >= end, s_limit);
            Assert.Equal(1, (await client.RangeAsync("acknowledged249")).Answer.Count);
            reports.Add(await ServerContents.ReportAsync(client, first, last, end));
        }
        Assert.All(reports, report => Assert.Equal(reports[0], report));
    }
}
