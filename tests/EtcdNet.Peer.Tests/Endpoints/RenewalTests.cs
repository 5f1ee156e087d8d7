using System.Collections.Concurrent;
using EtcdNet.Core.Leases;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;

namespace EtcdNet.Peer.Tests.Endpoints;

/// <summary>Tests the batches in which a follower forwards renewals and requests for TTLs.</summary>
public sealed class RenewalTests
{
    private const long Expiring = 1;

    private readonly ManualTimeProvider _time = new();

    [Fact]
    public async Task Streams_share_batches_and_each_gets_its_own_TTLs()
    {
        var leases = new Leases();
        await using TestPeer leader = await TestPeer.StartAsync(2, receiver: leases), own = await FollowAsync(leader);
        var client = new PeerClient(own.Transport);
        var random = new Random(TestSeed.Next());
        long[][] streams = [.. Enumerable.Range(0, 500).Select(
            _ => Enumerable.Range(0, random.Next(1, 40)).Select(_ => random.NextInt64(2, long.MaxValue)).ToArray())];
        using var gone = new CancellationTokenSource();

        Task cancelled = client.RenewLeasesAsync(2, [5], gone.Token).AsTask();
        Task<long[]>[] renewals = [.. streams.Select(ids => client.RenewLeasesAsync(2, ids, default).AsTask())];
        await gone.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        leases.Confirmed.SetResult();

        Assert.Equal(streams, await Task.WhenAll(renewals));
        Assert.InRange(leases.Batches.Count, 2, LeaseForwarder.RenewalConnectionsMax + 5);
        Assert.InRange(leases.Batches.Max(), 40, RenewalBatch.SizeMax);
    }

    [Fact]
    public async Task A_lease_that_must_wait_is_renewed_alone_and_delays_earlier_ones_only_briefly()
    {
        var leases = new Leases();
        leases.Confirmed.SetResult();
        await using TestPeer leader = await TestPeer.StartAsync(2, receiver: leases), own = await FollowAsync(leader);
        var client = new PeerClient(own.Transport);

        long[] ttls = await client.RenewLeasesAsync(2, [5, Expiring, 6, Expiring], default);
        Assert.Equal([5, 0, 6, 0], ttls);

        leases.Revoked = new TaskCompletionSource<long>().Task;
        Task<long[]> delayed = client.RenewLeasesAsync(2, [5, Expiring, 6], default).AsTask();
        await Deadline.UntilAsync(() =>
        {
            _time.Advance(TimeSpan.FromMilliseconds(10));
            return delayed.IsCompleted;
        });
        Assert.Equal(5, Assert.Single(await delayed));
    }

    [Fact]
    public async Task A_leader_without_batches_gets_concurrent_requests()
    {
        using var etcd = new FakeMember();
        await using TestPeer own = await TestPeer.StartAsync(1, WithManualClock);
        own.Knows((FakeMember.Id, etcd.Url));

        Task<long[]> renewal = new PeerClient(own.Transport).RenewLeasesAsync(FakeMember.Id, [5, 6], default).AsTask();
        using RawHttp one = await etcd.AcceptAsync("POST /leases "), two = await etcd.AcceptAsync("POST /leases ");
        foreach (RawHttp request in (RawHttp[])[two, one])
        {
            byte id = (await request.ReadWholeBodyAsync())[1];
            await request.WriteAsync($"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n\u0018{(char)id}");
        }

        Assert.Equal("5 6", string.Join(' ', await renewal));
    }

    [Fact]
    public async Task The_leader_of_another_cluster_does_not_report_leases_as_expired()
    {
        await using TestPeer leader = await TestPeer.StartAsync(2, receiver: new Leases());
        await using TestPeer own = await TestPeer.StartAsync(
            1, usual => new() { MemberId = 1, ClusterId = 1, AdvertisedUrls = usual.AdvertisedUrls, Time = _time });
        own.Knows(leader);

        var error = await Assert.ThrowsAsync<EtcdException>(
            async () => await new PeerClient(own.Transport).RenewLeasesAsync(2, [5], default));
        Assert.Equal(EtcdError.NotLeader.Message, error.Message);
        error = await Assert.ThrowsAsync<EtcdException>(
            async () => await new PeerClient(own.Transport).LeaseTimeToLiveAsync(2, new() { ID = 5 }, default));
        Assert.Equal(EtcdError.NotLeader.Message, error.Message);
    }

    [Fact]
    public async Task Requests_for_TTLs_share_batches_and_each_gets_its_own_lease()
    {
        var leases = new Leases();
        await using TestPeer leader = await TestPeer.StartAsync(2, receiver: leases), own = await FollowAsync(leader);
        var client = new PeerClient(own.Transport);
        long[] ids = [.. Enumerable.Range(0, 200).Select(static id => (long)id)];

        Task<LeaseTimeToLiveResponse?>[] asked =
            [.. ids.Select(id => client.LeaseTimeToLiveAsync(2, new() { ID = id }, default).AsTask())];
        leases.Confirmed.SetResult();

        Assert.Equal(ids.Select(Leases.Find), await Task.WhenAll(asked));
        Assert.InRange(leases.Batches.Count, 1, 5);
    }

    [Fact]
    public async Task A_leader_without_batches_is_asked_for_a_TTL_on_the_route_of_etcd()
    {
        using var etcd = new FakeMember();
        await using TestPeer own = await TestPeer.StartAsync(1, WithManualClock);
        own.Knows((FakeMember.Id, etcd.Url));

        var asked = new PeerClient(own.Transport).LeaseTimeToLiveAsync(FakeMember.Id, new() { ID = 5 }, default);
        using RawHttp request = await etcd.AcceptAsync("POST /leases/internal ");
        await request.ReadWholeBodyAsync();
        await request.WriteAsync("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n\n\u0002\u0018\u0021");

        Assert.Equal(33, (await asked)?.TTL);
    }

    private PeerTransportOptions WithManualClock(PeerTransportOptions usual) =>
        new() { MemberId = 1, ClusterId = usual.ClusterId, AdvertisedUrls = usual.AdvertisedUrls, Time = _time };

    private async Task<TestPeer> FollowAsync(TestPeer leader)
    {
        TestPeer follower = await TestPeer.StartAsync(1, WithManualClock);
        follower.Knows(leader);
        return follower;
    }

    /// <summary>A leader on which the TTL of each lease equals its ID.</summary>
    private sealed class Leases : RecordingReceiver
    {
        public TaskCompletionSource Confirmed { get; } = new();

        public Task<long> Revoked { get; set; } = Task.FromResult(0L);

        public ConcurrentQueue<int> Batches { get; } = [];

        public static LeaseTimeToLiveResponse? Find(long id) =>
            id % 7 == 3 ? null : new() { ID = id, TTL = id - 1, GrantedTTL = 2 * id };

        public override async ValueTask<LeaseTimeToLiveResponse?[]> LeaseTimesToLiveAsync(
            long[] ids, CancellationToken cancellation)
        {
            Batches.Enqueue(ids.Length);
            await Confirmed.Task;
            return Array.ConvertAll(ids, Find);
        }

        public override ValueTask<long> RenewLeaseAsync(long id, CancellationToken cancellation) =>
            new(Revoked.WaitAsync(cancellation));

        public override async ValueTask<long[]> RenewLeasesAsync(long[] ids, CancellationToken cancellation)
        {
            Batches.Enqueue(ids.Length);
            await Confirmed.Task;
            return [.. ids.Select(static id => id == Expiring ? RenewalBatch.Deferred : id)];
        }
    }
}
