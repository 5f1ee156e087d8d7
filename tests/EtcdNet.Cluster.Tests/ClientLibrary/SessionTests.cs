using System.Diagnostics;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Processes;
using static EtcdNet.Cluster.Tests.ClientLibrary.WatchedServer;

namespace EtcdNet.Cluster.Tests.ClientLibrary;

/// <summary>Tests the client's sessions, locks and elections.</summary>
public sealed class SessionTests
{
    // A key that is left behind outlasts every wait of a test.
    private static readonly TimeSpan s_longTtl = TimeSpan.FromMinutes(20);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Callers_of_one_session_and_of_others_take_turns(bool isEtcd)
    {
        await using ServerProcess server = await StartAsync(isEtcd);
        using EtcdClient client = server.Connect();
        await using Session one = await client.OpenSessionAsync(s_longTtl);
        await using Session other = await client.OpenSessionAsync(s_longTtl);
        long lastToken = 0;
        await client.PutAsync("n", "");
        await Task.WhenAll(Enumerable.Range(0, 20).Select(async number =>
        {
            await using Ownership held = await (number % 2 == 0 ? one : other).LockAsync("l");
            Assert.True(Interlocked.Exchange(ref lastToken, held.FencingToken) < held.FencingToken);
            await held.PutAsync("n", $"{(await client.GetAsync("n"))!.Value}x");
        })).WaitAsync(Limit);
        Assert.Equal(new string('x', 20), (await client.GetAsync("n"))!.Value);
        Assert.Empty(await client.EntriesAsync("l/"));
        await server.HasWatchesAsync(streams: 0, watchers: 0);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_holder_whose_key_is_deleted_is_told_and_cannot_write(bool isEtcd)
    {
        await using ServerProcess server = await StartAsync(isEtcd);
        using EtcdClient client = server.Connect();
        await using Session session = await client.OpenSessionAsync(s_longTtl);
        await using var leaders = client.ObserveLeaderAsync("e").GetAsyncEnumerator();
        await using Ownership former = await session.CampaignAsync("e", "first");
        Assert.Equal("first", (await leaders.NextAsync()).Value);
        Assert.Equal($"e/{session.LeaseId:x}", leaders.Current.Key);
        TxnResponse failed = await former.TransactAsync(
            new() { Compare = { Txn.Unchanged(leaders.Current.Key, null) }, Failure = { Txn.Put("k", "else") } });
        Assert.Equal((false, former.FencingToken + 1), (failed.Succeeded, failed.Header.Revision));

        await client.DeletePrefixAsync("e/");
        await FiredAsync(former.Lost);
        await using Ownership current = await session.CampaignAsync("e", "second").WaitAsync(Limit);
        await Assert.ThrowsAsync<OwnershipLostException>(() => former.PutAsync("k", "stale"));
        await former.DisposeAsync();
        Assert.Equal("else", (await client.GetAsync("k"))!.Value);
        Assert.Equal("second", (await leaders.NextAsync()).Value);
        await current.PutAsync("k", "new");

        await session.PutAsync("ephemeral", "");
        await session.DisposeAsync();
        Assert.True(session.Lost.IsCancellationRequested && current.Lost.IsCancellationRequested);
        Assert.Equal("k", Assert.Single(await client.EntriesAsync("")).Key);
        await Assert.ThrowsAsync<OwnershipLostException>(() => session.LockAsync("e"));
        await Assert.ThrowsAsync<OwnershipLostException>(() => session.PutAsync("ephemeral", ""));
    }

    [Fact]
    public async Task The_server_rejects_the_write_of_a_holder_that_has_not_noticed_its_loss()
    {
        await using ServerProcess server = await StartAsync(isEtcd: false);
        await using var proxy = new DelayingProxy(server.ClientUrl.Port, TimeSpan.FromMilliseconds(500));
        using EtcdClient direct = server.Connect();
        using var late = new EtcdClient(new EtcdClientOptions { Endpoints = [proxy.Url], DialTimeout = Limit });
        await using Session session = await late.OpenSessionAsync(s_longTtl);
        await using Ownership held = await session.LockAsync("l");
        Entry own = Assert.Single(await direct.EntriesAsync("l/"));
        await direct.DeleteAsync(own.Key);
        await direct.PutAsync(own.Key, "");
        await Assert.ThrowsAsync<OwnershipLostException>(() => held.PutAsync("k", "stale"));
        Assert.Null(await direct.GetAsync("k"));
    }

    [Fact]
    public async Task Neither_a_canceled_wait_nor_a_release_during_an_outage_leaves_a_key()
    {
        await using ServerProcess server = await StartAsync(isEtcd: false);
        using EtcdClient client = server.Connect();
        await using Session holder = await client.OpenSessionAsync(s_longTtl);
        await using Session waiter = await client.OpenSessionAsync(s_longTtl);
        Ownership held = await holder.LockAsync("l");
        await CancelAsync(static () => Task.CompletedTask);
        await HasKeysAsync(client, 1);

        await CancelAsync(server.KillAsync);
        Task releasing = held.DisposeAsync().AsTask();
        Assert.True(held.Lost.IsCancellationRequested);
        await server.StartAsync();
        await HasKeysAsync(client, 0);
        await releasing;
        await using Ownership next = await waiter.LockAsync("l").WaitAsync(Limit);
        Assert.False(holder.Lost.IsCancellationRequested);

        async Task CancelAsync(Func<Task> before)
        {
            using var stop = new CancellationTokenSource();
            Task waiting = waiter.LockAsync("l", stop.Token);
            await HasKeysAsync(client, 2);
            await before();
            await stop.CancelAsync();
            var error = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting.WaitAsync(Limit));
            Assert.Equal(stop.Token, error.CancellationToken);
        }
    }

    [Fact]
    public async Task A_key_that_an_unanswered_attempt_creates_after_the_release_is_removed()
    {
        await using ServerProcess server = await StartAsync(isEtcd: false);
        await using var proxy = new DelayingProxy(server.ClientUrl.Port, TimeSpan.Zero);
        using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [proxy.Url, server.Endpoint],
            DialTimeout = TimeSpan.FromSeconds(5),
            RequestTimeout = Limit,
        });
        await using Session session = await client.OpenSessionAsync(s_longTtl);
        proxy.LosesLargeData = static _ => true;
        await (await session.CampaignAsync("l", new byte[100_000]).WaitAsync(Limit)).DisposeAsync();

        // This is what the lost attempt would do if it arrived now.
        await session.PutAsync($"l/{session.LeaseId:x}", "late");
        await HasKeysAsync(client, 0);
    }

    [Fact]
    public async Task A_campaign_that_exceeds_the_quota_has_an_unknown_outcome_and_is_swept()
    {
        await using ServerProcess server = await StartAsync(isEtcd: true, "--quota-backend-bytes=500000");
        using EtcdClient client = server.Connect();
        await using Session session = await client.OpenSessionAsync(s_longTtl);
        await Assert.ThrowsAsync<UnknownOutcomeException>(() => session.CampaignAsync("l", new byte[1_000_000]));
        await server.HasWatchesAsync(streams: 1, watchers: 1);
        await HasKeysAsync(client, 0);
    }

    [Fact]
    public async Task A_session_ends_with_its_lease_and_with_its_client()
    {
        await using ServerProcess server = await StartAsync(isEtcd: false);
        using EtcdClient client = server.Connect();
        await using Session holder = await client.OpenSessionAsync(s_longTtl);
        await using Ownership held = await holder.LockAsync("l");
        await using Session revoked = await client.OpenSessionAsync();
        Task waiting = revoked.LockAsync("l");
        await HasKeysAsync(client, 2);
        await new Lease.LeaseClient(client.Calls).LeaseRevokeAsync(new() { ID = revoked.LeaseId });
        await Assert.ThrowsAsync<OwnershipLostException>(() => waiting.WaitAsync(Limit));
        Assert.True(revoked.Lost.IsCancellationRequested);

        Assert.False(holder.Lost.IsCancellationRequested);
        client.Dispose();
        await Task.WhenAll(FiredAsync(holder.Lost), FiredAsync(held.Lost));
    }

    private static Task FiredAsync(CancellationToken token) =>
        Deadline.UntilAsync(() => Task.FromResult(token.IsCancellationRequested), Limit);

    private static Task HasKeysAsync(EtcdClient client, int count) =>
        Deadline.UntilAsync(async () => (await client.EntriesAsync("l/")).Count == count, Limit);
}
