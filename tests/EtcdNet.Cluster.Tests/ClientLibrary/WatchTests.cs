using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;
using Grpc.Core;
using static EtcdNet.Cluster.Tests.ClientLibrary.WatchedServer;

namespace EtcdNet.Cluster.Tests.ClientLibrary;

/// <summary>Tests the client's watches on EtcdNet and on etcd.</summary>
public sealed class WatchTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Watches_share_a_stream_resume_after_a_restart_and_end_on_the_server(bool isEtcd)
    {
        await using ServerProcess server = await StartAsync(isEtcd);
        using EtcdClient client = server.Connect();
        using var stop = new CancellationTokenSource();
        long first = await client.PutAsync("p/a", "1");
        var prefix = client.WatchAsync("p/", first, stop.Token).GetAsyncEnumerator();
        var key = client.WatchKeyAsync("p/b").GetAsyncEnumerator();
        Task<Change> firstOfKey = key.NextAsync();
        Assert.Equal(new(ChangeKind.Put, new("p/a", "1", first, first, 1, 0), first), await prefix.NextAsync());
        await server.HasWatchesAsync(streams: 1, watchers: 2);
        await client.PutAsync("p/b", "2");
        Assert.Equal("2", (await firstOfKey).Entry.Value);

        await server.KillAsync();
        await server.StartAsync();
        // A read replaces the broken connection, on which the outcome of a write would be unknown.
        await client.GetAsync("p/a");
        await client.PutAsync("p/bb", "3");
        await client.DeleteAsync("p/b");
        foreach (string expected in (string[])["Put p/b", "Put p/bb", "Delete p/b"])
            Assert.Equal(expected, $"{(await prefix.NextAsync()).Kind} {prefix.Current.Entry.Key}");
        Assert.Equal((ChangeKind.Delete, first + 3), ((await key.NextAsync()).Kind, key.Current.Revision));
        await server.HasWatchesAsync(streams: 1, watchers: 2);

        await stop.CancelAsync();
        await server.HasWatchesAsync(streams: 1, watchers: 1);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(prefix.NextAsync);
        await key.DisposeAsync();
        await server.HasWatchesAsync(streams: 0, watchers: 0);

        Task<Change> waiting = client.WatchAsync("p/").GetAsyncEnumerator().NextAsync();
        await server.HasWatchesAsync(streams: 1, watchers: 1);
        client.Dispose();
        await Assert.ThrowsAsync<ObjectDisposedException>(() => waiting);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_reader_that_blocks_is_canceled_on_the_server_and_loses_nothing(bool isEtcd)
    {
        await using ServerProcess server = await StartAsync(isEtcd);
        using EtcdClient client = server.Connect();
        using var resume = new ManualResetEventSlim();
        const int Count = 30;
        Task<List<long>> slow = Task.Run(async () =>
        {
            List<long> versions = [];
            await foreach (Change change in client.WatchKeyAsync("k"))
            {
                Assert.True(resume.Wait(Limit));
                versions.Add(change.Entry.Version);
                if (versions.Count == Count)
                    break;
            }
            return versions;
        });
        await using var fast = client.FollowAsync("k").GetAsyncEnumerator();
        PrefixState empty = await fast.NextAsync();
        Task<PrefixState> next = fast.NextAsync();
        await server.HasWatchesAsync(streams: 1, watchers: 2);
        for (int version = 1; version <= Count; version++)
        {
            await client.PutAsync("k", new byte[256 << 10]);
            Assert.Equal(version, (await (version == 1 ? next : fast.NextAsync()))["k"].Version);
        }
        await server.HasWatchesAsync(streams: 1, watchers: 1);
        resume.Set();
        Assert.Equal(Enumerable.Range(1, Count).Select(static version => (long)version), await slow.WaitAsync(Limit));
        Assert.Empty(empty);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_compaction_ends_a_watch_and_makes_a_follower_list_again(bool isEtcd)
    {
        await using ServerProcess server = await StartAsync(isEtcd);
        using EtcdClient client = server.Connect();
        long first = await client.PutAsync("p/old", "1");
        await using var states = client.FollowAsync("p/").GetAsyncEnumerator();
        Assert.Equal(["p/old"], (await states.NextAsync()).Keys);
        await client.DeleteAsync("p/old");
        long last = await client.PutAsync("p/z", "2");
        await client.CompactAsync(last);

        var error = await Assert.ThrowsAsync<CompactedException>(
            client.WatchAsync("p/", first).GetAsyncEnumerator().NextAsync);
        Assert.Equal(last, error.CompactRevision);
        await Assert.ThrowsAsync<CompactedException>(client.WatchAsync("p/", last + 2).GetAsyncEnumerator().NextAsync);
        Assert.Equal(last, (await client.WatchAsync("p/", last).GetAsyncEnumerator().NextAsync()).Revision);
        Assert.Equal(["p/z"], (await states.NextAsync()).Keys);

        await client.TransactAsync(new TxnRequest { Success = { Txn.Put("p/b", "3"), Txn.Put("p/a", "3") } });
        Assert.Equal(["p/a", "p/b", "p/z"], (await states.NextAsync()).Keys);
        Assert.Equal(last + 1, states.Current.Revision);
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(false, 5)]
    [InlineData(true, 1)]
    [InlineData(true, 5)]
    public async Task A_restore_with_the_same_cluster_ID_is_noticed_at_any_revision(bool isEtcd, int writesAfter)
    {
        await using ServerProcess server = await StartAsync(isEtcd);
        using var backup = new TempDirectory();
        using EtcdClient client = server.Connect();
        await client.PutAsync("p/kept", "1");
        await server.TerminateAsync();
        await Command.RunAsync("cp", ["-aT", server.DataDirectory, backup.Path]);
        await server.StartAsync();
        Assert.NotNull(await client.GetAsync("p/kept"));
        await client.PutAsync("other", "1");
        long lost = await client.PutAsync("p/lost", "1");
        await using var changes = client.WatchAsync("p/", lost).GetAsyncEnumerator();
        await using var states = client.FollowAsync("p/").GetAsyncEnumerator();
        Assert.Equal("p/lost", (await changes.NextAsync()).Entry.Key);
        Assert.Equal(["p/kept", "p/lost"], (await states.NextAsync()).Keys);
        // These two have seen nothing that the restore discards.
        await using var gainsKey = client.FollowAsync("p/new").GetAsyncEnumerator();
        await using var gainsValue = client.FollowAsync("p/kept").GetAsyncEnumerator();
        Assert.Equal((0, 1), ((await gainsKey.NextAsync()).Count, (await gainsValue.NextAsync()).Count));

        await server.KillAsync();
        Directory.Delete(server.DataDirectory, recursive: true);
        await Command.RunAsync("cp", ["-aT", backup.Path, server.DataDirectory]);
        await server.StartAsync();
        // A read replaces the broken connection, on which the outcome of a write would be unknown.
        Assert.Null(await client.GetAsync("p/lost"));
        await client.TransactAsync(new() { Success = { Txn.Put("p/new", ""), Txn.Put("p/kept", "2") } });
        for (int i = 1; i < writesAfter; i++)
            await client.PutAsync("other", "2");
        var error = await Assert.ThrowsAsync<CompactedException>(changes.NextAsync);
        Assert.Contains("restored", error.Message, StringComparison.Ordinal);
        Assert.Equal(await client.EntriesAsync("p/"), (await states.NextAsync()).Values);
        Assert.Equal(["p/new"], (await gainsKey.NextAsync()).Keys);
        Assert.Equal("2", (await gainsValue.NextAsync())["p/kept"].Value);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_watch_replaces_a_stream_whose_token_has_expired(bool isEtcd)
    {
        using var files = new TempDirectory();
        await File.WriteAllTextAsync(files.At("key"), new string('k', 64));
        await using ServerProcess server = await StartAsync(
            isEtcd, "--bcrypt-cost=4", $"--auth-token=jwt,priv-key={files.At("key")},sign-method=HS256,ttl=4s");
        using EtcdClient anonymous = server.Connect();
        await new Auth.AuthClient(anonymous.Calls).RoleAddAsync(new() { Name = "root" });
        await ClusterSecurity.EnableAuthenticationAsync(server.ClientUrl, null);
        using EtcdClient client = server.Connect(ClusterSecurity.Password);
        long first = await client.PutAsync("k", "1");
        await using var old = client.WatchKeyAsync("k", first).GetAsyncEnumerator();
        await old.NextAsync();
        Task<Change> second = old.NextAsync();

        // This token is newer than that of the stream.
        AuthenticateResponse login = await new Auth.AuthClient(anonymous.Calls)
            .AuthenticateAsync(new() { Name = "root", Password = ClusterSecurity.Password });
        var read = new RangeRequest { Key = ((Bytes)"k").ToByteString() };
        await Deadline.UntilAsync(async () => await Record.ExceptionAsync(async () =>
            await new KV.KVClient(anonymous.Calls).RangeAsync(read, [new("token", login.Token)])) is not null, Limit);
        await using var added = client.WatchKeyAsync("k", first).GetAsyncEnumerator();
        Assert.Equal("1", (await added.NextAsync()).Entry.Value);
        await server.HasWatchesAsync(streams: 1, watchers: 2);
        await client.PutAsync("k", "2");
        Assert.Equal(("2", "2"), ($"{(await second).Entry.Value}", $"{(await added.NextAsync()).Entry.Value}"));

        var error = await Assert.ThrowsAsync<EtcdClientException>(
            anonymous.WatchAsync("k").GetAsyncEnumerator().NextAsync);
        Assert.Equal(StatusCode.InvalidArgument, error.StatusCode);
    }
}
