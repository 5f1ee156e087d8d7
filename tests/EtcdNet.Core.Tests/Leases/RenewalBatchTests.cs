using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Leases;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Tests.Leases;

/// <summary>Tests both ends of forwarded batches, without a transport.</summary>
public sealed class RenewalBatchTests
{
    [Theory]
    [InlineData(int.MaxValue, 3)]
    [InlineData(1000, 12)]
    public async Task A_follower_forwards_batches_and_responds_in_order(int answersMax, int requests)
    {
        var leader = new Leader(answersMax);
        using var world = new LeaseWorld(forwarder: leader);
        var stream = new Stream(10_000);

        await KeepAliveAsync(world, stream);

        Assert.Equal(Enumerable.Range(1, 10_000).Select(static id => ((long)id, 2L * id)), stream.Responses);
        Assert.Equal(requests, leader.Batches.Count);
        Assert.Equal(0, stream.Context.Memory.Bytes);
    }

    [Fact]
    public async Task A_forbidden_lease_is_not_forwarded_and_fails_after_the_earlier_ones()
    {
        var leader = new Leader(int.MaxValue);
        using var world = new LeaseWorld(forwarder: leader, guard: new AllowsTwo());
        var stream = new Stream(5);

        var error = await Assert.ThrowsAsync<EtcdException>(() => KeepAliveAsync(world, stream));

        Assert.Equal(EtcdError.PermissionDenied.Message, error.Message);
        Assert.Equal([1, 2], Assert.Single(leader.Batches));
        Assert.Equal([(1, 2), (2, 4)], stream.Responses);
    }

    [Fact]
    public async Task The_leader_defers_expired_and_checkpointed_leases_and_renews_the_rest()
    {
        using var world = new LeaseWorld();
        world.Promote(TimeSpan.Zero);
        foreach (long id in (long[])[2, 60, 70])
            await world.Service.LeaseGrantAsync(new() { ID = id, TTL = id }, LeaseWorld.Context);
        world.Proposer.Before = static (_, cancellation) => new TaskCompletionSource().Task.WaitAsync(cancellation);
        world.Leases.Checkpoint(70, 50);
        world.Seconds(3);

        long[] ttls = await world.Router.RenewHereAsync([2, 60, 70, 9], default);

        Assert.Equal([RenewalBatch.Deferred, 60, RenewalBatch.Deferred, 0], ttls);
        Assert.Equal(60, await world.RemainingAsync(60));
        world.Consensus.Current = world.Consensus.Current with { Leader = 3 };
        await Assert.ThrowsAsync<EtcdException>(async () => await world.Router.RenewHereAsync([60], default));
    }

    private static Task KeepAliveAsync(LeaseWorld world, Stream stream)
    {
        world.Consensus.Current = world.Consensus.Current with { Leader = 3 };
        return world.Service.LeaseKeepAliveAsync(stream, stream, stream.Context);
    }

    /// <summary>A stream on which the renewals of the first leases have all arrived.</summary>
    private sealed class Stream(int leases)
        : IRequestStream<LeaseKeepAliveRequest>, IResponseStream<LeaseKeepAliveResponse>
    {
        private int _read;

        public CallContext Context { get; } = new();

        public List<(long Id, long Ttl)> Responses { get; } = [];

        public ValueTask<LeaseKeepAliveRequest?> ReadAsync(CancellationToken cancellation) =>
            new(_read < leases ? new LeaseKeepAliveRequest { ID = ++_read } : null);

        public async ValueTask<LeaseKeepAliveRequest?> ReadAsync(
            Queue<LeaseKeepAliveRequest> following, Func<int, bool> hasRoom, CancellationToken cancellation)
        {
            LeaseKeepAliveRequest? first = await ReadAsync(cancellation);
            while (hasRoom(following.Count) && await ReadAsync(cancellation) is { } next)
                following.Enqueue(next);
            return first;
        }

        public ValueTask WriteAsync(LeaseKeepAliveResponse message, CancellationToken cancellation)
        {
            Responses.Add((message.ID, message.TTL));
            return default;
        }
    }

    private sealed class Leader(int answersMax) : SilentClient
    {
        public List<long[]> Batches { get; } = [];

        public override ValueTask<long[]> RenewLeasesAsync(ulong leader, long[] ids, CancellationToken cancellation)
        {
            Batches.Add(ids);
            return ValueTask.FromResult<long[]>([.. ids.Take(answersMax).Select(static id => 2 * id)]);
        }
    }

    private sealed class AllowsTwo : ILeaseGuard
    {
        private int _checks;

        public ValueTask CheckAsync(CallContext context, LeaseAccess access, IEnumerable<ReadOnlyMemory<byte>> keys) =>
            ++_checks > 2 ? throw EtcdError.PermissionDenied.ToException() : default;

        public ValueTask StampAsync(CallContext context, InternalRaftRequest request) => default;
    }
}
