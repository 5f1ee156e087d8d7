using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Conformance.Maintenance;
using EtcdNet.Conformance.Startup;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Takeover;

/// <summary>
/// Tests that EtcdNet imports a real etcd's data directory with the same identity and data, and that etcd can take the
/// data back afterwards.
/// </summary>
public sealed class TakeoverTests(ITestOutputHelper output) : IDisposable
{
    private const int Keys = 50_000;
    private readonly EtcdDirectory _etcd = new();

    public void Dispose() => _etcd.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Everything_is_there_after_a_stop_and_after_a_kill_in_the_middle_of_writes(bool isOracle)
    {
        ServerTarget.RequireEtcdNet();
        ServerTarget release = isOracle ? ServerTarget.Oracle : ServerTarget.Installed;
        int seed = TestSeed.Next();
        output.WriteLine($"{release.Name}, seed {seed}");
        // A low snapshot count makes the replay start in the middle of the WAL.
        await using ServerProcess etcd = _etcd.Create(release, "etcd", "--snapshot-count", "400");
        await etcd.StartAsync();
        using var client = new EtcdClient(etcd.ClientUrl);
        var random = new Random(seed);
        await ServerContents.AddUsersAsync(client);
        await ServerContents.FoundAsync(client, random, Keys);
        (long compacted, long last) = await ServerContents.FillAsync(client, random, Keys, txns: 60);
        long[] revisions = [compacted + 1, (compacted + last) / 2, last];
        // After a compaction, etcd returns a different hash until it restarts.
        await etcd.TerminateAsync();
        await etcd.StartAsync();
        string expected = await ServerContents.ReportAsync(client, revisions);
        int[] acknowledged = await WriteAndKillAsync(etcd, client);
        string killed = await _etcd.CopyAsync(etcd, "killed");
        await etcd.StartAsync();
        string identity = await MemberAsync(etcd);
        await etcd.TerminateAsync();

        await using (ServerProcess member = await _etcd.TakeOverAsync(killed))
        {
            Assert.Contains("imported etcd data in", member.Log, StringComparison.Ordinal);
            Assert.Equal(expected, await ServerContents.ReportAsync(client, revisions));
            for (int writer = 0; writer < acknowledged.Length; writer++)
                Assert.InRange(int.Parse((await client.RangeAsync($"writer{writer}")).Answer.Kvs.Single().Value.ToStringUtf8()), acknowledged[writer], acknowledged[writer] + 1);
        }
        await using (ServerProcess member = await _etcd.TakeOverAsync(etcd.DataDirectory))
        {
            Assert.Equal(identity, await MemberAsync(member));
            Assert.Equal(expected, await ServerContents.ReportAsync(client, revisions));
            await ContinueAsync(member, client, expected, revisions);
        }
    }

    /// <summary>
    /// Checks that the imported member accepts writes, restarts, makes etcd reject its directory, and exports all data.
    /// </summary>
    private async Task ContinueAsync(ServerProcess member, EtcdClient client, string expected, long[] revisions)
    {
        long before = (await client.StatusAsync()).Answer.Header.Revision;
        Assert.Equal(before + 1, (await client.PutAsync("on", "and on")).Answer.Header.Revision);
        await member.KillAsync();
        Assert.True(Directory.Exists(Path.Combine(member.DataDirectory, "fixtures/etcdnet/etcd-member/snap")));
        await MistakenEtcd.AssertRefusedAsync(
            $"{member.DataDirectory}/member/snap", [member.DataDirectory], "--data-dir", member.DataDirectory);
        await member.StartAsync();
        Assert.DoesNotContain("importing etcd data", member.LogSinceStart, StringComparison.Ordinal);
        Assert.Equal(expected, await ServerContents.ReportAsync(client, revisions));
        string file = _etcd.At("back.db");
        await SnapshotTool.SaveAsync(member, file);
        await using ServerProcess etcd = await SnapshotTool.RestoreAsync(file, _etcd.At("back"));
        using var other = new EtcdClient(etcd.ClientUrl);
        Assert.Equal(expected, await ServerContents.ReportAsync(other, revisions));
        Assert.Equal("and on", (await other.RangeAsync("on")).Answer.Kvs.Single().Value.ToStringUtf8());
    }

    /// <summary>Runs four writers and kills etcd.</summary>
    /// <returns>The last acknowledged value of each writer.</returns>
    private static async Task<int[]> WriteAndKillAsync(ServerProcess etcd, EtcdClient client)
    {
        int written = 0;
        Task<int>[] writers = [.. Enumerable.Range(0, 4).Select(WriteAsync)];
        await Deadline.UntilAsync(() => Task.FromResult(Volatile.Read(ref written) > 1000), TimeSpan.FromSeconds(60));
        await etcd.KillAsync();
        return await Task.WhenAll(writers);

        async Task<int> WriteAsync(int writer)
        {
            for (int count = 1; ; count++)
            {
                try
                {
                    if ((await client.PutAsync($"writer{writer}", $"{count}")).Status != GrpcStatus.OK)
                        return count - 1;
                }
                catch (Exception error) when (error is IOException or HttpRequestException)
                {
                    return count - 1;
                }
                Interlocked.Increment(ref written);
            }
        }
    }

    private static async Task<string> MemberAsync(ServerProcess server) => await new EtcdCtlTool(server, EtcdCtlPrograms.Newer).RunAsync("member", "list");
}
