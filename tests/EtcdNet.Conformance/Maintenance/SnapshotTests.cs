using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>
/// Tests that etcd's tools can save and verify snapshots, and that a real etcd restores the same data from them.
/// </summary>
public sealed class SnapshotTests(ITestOutputHelper output) : IDisposable
{
    private static readonly ByteString s_all = ByteString.CopyFrom(0);
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_real_etcd_goes_on_from_a_snapshot()
    {
        await using var server = await ServerProcess.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        var history = await FillAsync(client);
        string file = _directory.At("saved.db");
        await SnapshotTool.SaveAsync(server, file);
        await Deadline.UntilAsync(
            () => Task.FromResult(server.Log.Contains("successfully sent database snapshot to client", StringComparison.Ordinal)), TimeSpan.FromMinutes(1));
        Assert.Contains("sending database snapshot to client", server.Log, StringComparison.Ordinal);
        SnapshotStatus status = await SnapshotTool.StatusAsync(file);
        Assert.Equal(history.Last, status.Revision);
        Assert.InRange(status.TotalKeys, 3000, 20_000);

        await using var restored = await SnapshotTool.RestoreAsync(file, _directory.At("restored"));
        using var other = new EtcdClient(restored.ClientUrl);
        foreach (long revision in new[] { history.Compacted, history.Compacted + 1, (history.Compacted + history.Last) / 2, history.Last - 1, 0 })
        {
            RangeResponse expected = await ReadAllAsync(client, revision);
            Assert.Equal(expected.Kvs, (await ReadAllAsync(other, revision)).Kvs);
            // Until it restarts, a member returns the pre-compaction hash for the compacted revision.
            if (revision != history.Compacted)
                Assert.Equal(await HashAsync(client, revision), await HashAsync(other, revision));
            Assert.True(expected.Kvs.Count > 500, $"only {expected.Kvs.Count} keys at revision {revision}");
        }
        var gone = new RangeRequest { Key = s_all, Revision = history.Compacted - 1 };
        Assert.Equal("etcdserver: mvcc: required revision has been compacted", (await other.RangeAsync(gone)).Message);
        Assert.Equal(await ServerContents.LeasesAsync(client), await ServerContents.LeasesAsync(other));

        // Both servers continue at the same revision.
        Assert.Equal(history.Last + 1, (await other.PutAsync("k1", "on")).Answer.Header.Revision);
        Assert.Equal(history.Last + 1, (await client.PutAsync("k1", "on")).Answer.Header.Revision);
        Assert.Equal(await HashAsync(client, 0), await HashAsync(other, 0));
        Assert.Equal(GrpcStatus.OK, (await other.CompactAsync(new CompactionRequest { Revision = history.Last + 1, Physical = true })).Status);
    }

    [Fact]
    public async Task Users_and_their_passwords_go_on_in_a_real_etcd()
    {
        await using var server = await ServerProcess.StartAsync(null, null, "--bcrypt-cost", "4");
        using var client = new EtcdClient(server.ClientUrl);
        await ServerContents.AddUsersAsync(client);
        string file = _directory.At("saved.db");
        await SnapshotTool.SaveAsync(server, file);
        await using var restored = await SnapshotTool.RestoreAsync(file, _directory.At("restored"));
        using var other = new EtcdClient(restored.ClientUrl);
        Assert.Equal(await AuthRevisionAsync(client), await AuthRevisionAsync(other));
        Assert.Equal(["r", "root"], (await ServerContents.AskAsync<AuthUserGetResponse>(other, "UserGet", new AuthUserGetRequest { Name = "root" })).Roles);
        Assert.Equal("k", (await ServerContents.AskAsync<AuthRoleGetResponse>(other, "RoleGet", new AuthRoleGetRequest { Role = "r" })).Perm.Single().Key.ToStringUtf8());
        await ServerContents.AskAsync<AuthEnableResponse>(other, "AuthEnable", new AuthEnableRequest());
        Assert.NotEmpty((await ServerContents.AskAsync<AuthenticateResponse>(other, "Authenticate", new AuthenticateRequest { Name = "root", Password = "secret" })).Token);

        static async Task<ulong> AuthRevisionAsync(EtcdClient client) => (await ServerContents.AskAsync<AuthStatusResponse>(client, "AuthStatus", new AuthStatusRequest())).AuthRevision;
    }

    [Fact]
    public async Task Snapshots_are_consistent_while_writes_go_on()
    {
        await using var server = await ServerProcess.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        await FillAsync(client);
        using var stop = new CancellationTokenSource();
        Task<int>[] writers = [.. Enumerable.Range(0, 4).Select(writer => WriteAsync(client, writer, stop.Token))];
        string[] files = [.. Enumerable.Range(0, 3).Select(i => _directory.At($"saved{i}.db"))];
        foreach (string file in files)
            await SnapshotTool.SaveAsync(server, file);
        await stop.CancelAsync();
        Assert.All(await Task.WhenAll(writers), static count => Assert.True(count > 0));
        long before = 0;
        for (int i = 0; i < files.Length; i++)
        {
            SnapshotStatus status = await SnapshotTool.StatusAsync(files[i]);
            Assert.True(status.Revision > before, $"snapshot {i} of revision {status.Revision} was made after one of {before}");
            before = status.Revision;
            await using var restored = await SnapshotTool.RestoreAsync(files[i], _directory.At($"restored{i}"));
            using var other = new EtcdClient(restored.ClientUrl);
            HashKVResponse hash = (await other.HashKvAsync(0)).Answer;
            Assert.Equal(status.Revision, hash.HashRevision == 0 ? hash.Header.Revision : hash.HashRevision);
            Assert.Equal((await client.HashKvAsync(status.Revision)).Answer.Hash, hash.Hash);
        }
    }

    [Fact]
    public async Task A_client_that_breaks_off_leaves_nothing_behind()
    {
        await using var server = await ServerProcess.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        await FillAsync(client);
        string[] files = Files(server);
        using (GrpcByteStream stream = client.Grpc.OpenBytes("/etcdserverpb.Maintenance/Snapshot"))
        {
            stream.Send(GrpcFrames.Encode(new SnapshotRequest()));
            stream.CompleteRequests();
            SnapshotResponse first = SnapshotResponse.Parser.ParseFrom((await stream.ReadAsync())!);
            Assert.Equal(32 << 10, first.Blob.Length);
            Assert.InRange(first.RemainingBytes, 8ul << 20, 1ul << 30);
        }
        PutResponse put = (await client.PutAsync("k1", "later")).Answer;
        // A physical compaction waits until the snapshot no longer needs the old revisions.
        Assert.Equal(GrpcStatus.OK, (await client.CompactAsync(new CompactionRequest { Revision = put.Header.Revision, Physical = true })).Status);
        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        await Deadline.UntilAsync(
            async () => (await http.GetStringAsync("/metrics")).Contains("etcd_disk_backend_snapshot_duration_seconds_count 1", StringComparison.Ordinal), TimeSpan.FromSeconds(10));
        Assert.Equal(files, Files(server));
        Assert.DoesNotContain("successfully sent database snapshot", server.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_learner_serves_it()
    {
        await using var server = await ServerProcess.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        await client.PutAsync("key", "value");
        var place = ServerPlace.OnLoopback("learner");
        var add = new MemberAddRequest { IsLearner = true, PeerURLs = { place.PeerUrl } };
        Assert.Equal(2, (await client.Grpc.CallAsync<MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", add)).Answer.Members.Count);
        place = place with { InitialCluster = $"{server.Name}={server.PeerUrl},{place.InitialCluster}" };
        await using var learner = ServerProcess.Create(server.Target, place, null, "--initial-cluster-state", "existing");
        await learner.StartAsync();
        using var other = new EtcdClient(learner.ClientUrl);
        Assert.True((await other.StatusAsync()).Answer.IsLearner);
        string file = _directory.At("saved.db");
        await Deadline.UntilAsync(async () => (await other.StatusAsync()).Answer.Header.Revision == 2, TimeSpan.FromSeconds(30));
        await SnapshotTool.SaveAsync(learner, file);
        Assert.Equal(2, (await SnapshotTool.StatusAsync(file)).Revision);
    }

    private Task<(long Compacted, long Last)> FillAsync(EtcdClient client)
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        return ServerContents.FillAsync(client, new Random(seed), keys: 3000, txns: 120);
    }

    private static async Task<int> WriteAsync(EtcdClient client, int writer, CancellationToken stop)
    {
        int count = 0;
        for (; !stop.IsCancellationRequested; count++)
            Assert.Equal(GrpcStatus.OK, (await client.PutAsync($"writer{writer}", $"{count}")).Status);
        return count;
    }

    private static async Task<RangeResponse> ReadAllAsync(EtcdClient client, long revision) =>
        (await client.RangeAsync(new RangeRequest { Key = s_all, RangeEnd = s_all, Revision = revision })).Answer;

    private static async Task<(uint, long)> HashAsync(EtcdClient client, long revision)
    {
        HashKVResponse hash = (await client.HashKvAsync(revision)).Answer;
        return (hash.Hash, hash.CompactRevision);
    }

    /// <summary>Lists the files in the server's directory and the deleted files that it still has open.</summary>
    private static string[] Files(ServerProcess server) =>
    [
        .. Directory.EnumerateDirectories(server.DataDirectory, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal),
        .. Directory.EnumerateFiles(server.DataDirectory, "*.tmp", SearchOption.AllDirectories),
        .. Directory.EnumerateFiles($"/proc/{server.Id}/fd").Select(static path => new FileInfo(path).LinkTarget ?? "").Where(static name => name.EndsWith("(deleted)", StringComparison.Ordinal)),
    ];
}
