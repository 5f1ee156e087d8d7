using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Conformance.Maintenance;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Takeover;

/// <summary>Tests that EtcdNet starts on a directory that etcd's tools restored from a snapshot.</summary>
public sealed class RestoredDirectoryTests : IDisposable
{
    private readonly EtcdDirectory _etcd = new();

    public void Dispose() => _etcd.Dispose();

    [Theory]
    [InlineData(EtcdCtlPrograms.Debian, false)]
    [InlineData("", false)]
    [InlineData("", true)]
    public async Task A_member_starts_on_a_restored_snapshot(string tool, bool copied)
    {
        ServerTarget.RequireEtcdNet();
        (string file, string expected, long[] revisions) = await SaveAsync(copied);
        await RestoreAsync(tool, file, _etcd.Place, "restored", ["--wal-dir", _etcd.At("log"), .. copied ? ["--skip-hash-check"] : Array.Empty<string>()]);
        await using ServerProcess member = await _etcd.TakeOverAsync("restored", "--wal-dir", _etcd.At("log"));
        Assert.Equal(expected, await EtcdDirectory.ReportAsync(member, revisions));
        Assert.True(Directory.Exists(_etcd.At("log/etcd-wal")));
        await member.KillAsync();
        await member.StartAsync();
        Assert.Equal(expected, await EtcdDirectory.ReportAsync(member, revisions));
    }

    /// <summary>
    /// etcd's tools leave the old cluster's voters in a 3.6 database. The 3.4 tools also leave its members.
    /// </summary>
    [Theory]
    [InlineData(EtcdCtlPrograms.Debian)]
    [InlineData("")]
    public async Task A_backup_of_our_own_becomes_a_member_elsewhere(string tool)
    {
        ServerTarget.RequireEtcdNet();
        (string file, string expected, long[] revisions) = await SaveAsync(copied: false, ServerTarget.UnderTest);
        var place = ServerPlace.OnLoopback("another");
        await RestoreAsync(tool, file, place, "restored", []);
        await using ServerProcess member = ServerProcess.Create(ServerTarget.UnderTest, place, _etcd.At("restored"));
        await member.StartAsync();
        Assert.Equal(expected, await EtcdDirectory.ReportAsync(member, revisions));
    }

    /// <summary>
    /// Watchers and caches must never see a revision twice, so the restored history is marked compacted and the
    /// revision jumps ahead.
    /// </summary>
    [Fact]
    public async Task A_bumped_revision_stays_bumped()
    {
        ServerTarget.RequireEtcdNet();
        (string file, _, long[] revisions) = await SaveAsync(copied: false);
        await RestoreAsync("", file, _etcd.Place, "restored", ["--bump-revision", "1000000", "--mark-compacted"]);
        CommandResult copy = await Command.RunAsync("cp", ["-a", _etcd.At("restored"), _etcd.At("beside")]);
        Assert.Equal(0, copy.ExitCode);
        var answers = new List<string>();
        foreach ((ServerTarget target, string directory) in new[] { (ServerTarget.Oracle, "beside"), (ServerTarget.UnderTest, "restored") })
        {
            await using ServerProcess server = _etcd.Create(target, directory);
            await server.StartAsync();
            using var client = new EtcdClient(server.ClientUrl);
            long revision = (await client.StatusAsync()).Answer.Header.Revision;
            Assert.Equal(revisions[^1] + 1_000_000, revision);
            string gone = (await client.RangeAsync(new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("k2"), Revision = revisions[^1] })).Message;
            Assert.Equal("etcdserver: mvcc: required revision has been compacted", gone);
            Assert.Equal(revision + 1, (await client.PutAsync("k1", "on")).Answer.Header.Revision);
            answers.Add(await ServerContents.ReportAsync(client, revision + 1));
        }
        Assert.Equal(answers[0], answers[1]);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(2)]
    public async Task Three_restored_members_form_a_cluster_also_with_an_etcd_among_them(int ours)
    {
        ServerTarget.RequireEtcdNet();
        (string file, string expected, long[] revisions) = await SaveAsync(copied: false);
        var members = new List<ServerProcess>();
        try
        {
            foreach (ServerPlace place in EtcdDirectory.ThreePlaces())
            {
                await RestoreAsync("", file, place, place.Name, []);
                members.Add(ServerProcess.Create(members.Count < ours ? ServerTarget.UnderTest : ServerTarget.Oracle, place, _etcd.At(place.Name)));
                members[^1].Launch();
            }
            await Task.WhenAll(members.Select(static member => member.WaitUntilReadyAsync()));
            using var client = new EtcdClient(members[0].ClientUrl);
            long next = (await client.PutAsync("on", "and on")).Answer.Header.Revision;
            Assert.Equal(revisions[^1] + 1, next);
            foreach (ServerProcess member in members)
            {
                using var other = new EtcdClient(member.ClientUrl);
                Assert.Equal("and on", (await other.RangeAsync("on")).Answer.Kvs.Single().Value.ToStringUtf8());
                Assert.Equal(expected, await ServerContents.ReportAsync(other, revisions));
            }
        }
        finally
        {
            foreach (ServerProcess member in members)
                await member.DisposeAsync();
        }
    }

    /// <summary>
    /// Saves a snapshot of a server (by default the installed etcd) or copies its database. Returns the file and the
    /// expected contents.
    /// </summary>
    private async Task<(string File, string Expected, long[] Revisions)> SaveAsync(bool copied, ServerTarget? source = null)
    {
        await using ServerProcess etcd = _etcd.Create(source ?? ServerTarget.Installed, "etcd");
        await etcd.StartAsync();
        using var client = new EtcdClient(etcd.ClientUrl);
        await ServerContents.AddUsersAsync(client);
        (long compacted, long last) = await ServerContents.FillAsync(client, new Random(TestSeed.Next()), keys: 1000, txns: 30);
        await etcd.TerminateAsync();
        await etcd.StartAsync();
        long[] revisions = [compacted + 1, last];
        string expected = await ServerContents.ReportAsync(client, revisions);
        string file = _etcd.At("saved.db");
        if (!copied)
            await SnapshotTool.SaveAsync(etcd, file);
        await etcd.TerminateAsync();
        if (copied)
            File.Copy(Path.Combine(etcd.DataDirectory, "member/snap/db"), file);
        return (file, expected, revisions);
    }

    /// <summary>Restores a snapshot with one of etcd's tools.</summary>
    /// <param name="tool">The path of an etcdctl, or empty for the newest etcdutl.</param>
    /// <param name="file">The snapshot file.</param>
    /// <param name="place">The member to restore.</param>
    /// <param name="directory">The data directory to create.</param>
    /// <param name="flags">Additional flags.</param>
    private async Task RestoreAsync(string tool, string file, ServerPlace place, string directory, string[] flags)
    {
        string program = tool.Length > 0 ? tool : ServerTarget.Oracle.Tool("etcdutl");
        CommandResult result = await Command.RunAsync(
            program,
            [
                "snapshot", "restore", file, "--data-dir", _etcd.At(directory), "--name", place.Name, "--initial-cluster", place.InitialCluster,
                "--initial-advertise-peer-urls", place.PeerUrl, .. flags,
            ],
            environment: EtcdCtlPrograms.Environment);
        Assert.True(result.ExitCode == 0, result.Error + result.Output);
    }
}
