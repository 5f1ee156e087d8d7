using EtcdNet.Core.Leases;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Serilog.Core;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Tests.Leases;

/// <summary>Tests that lease checkpoints end no renewed lease early, and need few entries.</summary>
public sealed class LeaseCheckpointTests : IDisposable
{
    private const int Ttl = 1000;

    private readonly LeaseWorld _world = new(new LeaseExpirerOptions { Checkpoints = true });
    private readonly MembershipStore _members = new();
    private readonly Programs _programs = new();

    public LeaseCheckpointTests()
    {
        _members.Restore([Started(1), Started(2)], []);
        _world.Promote(TimeSpan.Zero);
        _world.Leases.Grant(1, Ttl);
    }

    public void Dispose() => _world.Dispose();

    [Fact]
    public async Task A_renewal_clears_a_checkpoint_that_timed_out_and_is_applied_later()
    {
        _world.Proposer.Before = static (_, _) => Task.FromException(EtcdError.Timeout.ToException());
        _world.Seconds(300);
        await Assert.ThrowsAsync<EtcdException>(() => _world.Expirer.RenewAsync(1, default).AsTask());
        _world.Proposer.Before = null;
        Assert.Equal(Ttl, await _world.Expirer.RenewAsync(1, default));
        Assert.Equal(Ttl, await _world.Expirer.RenewAsync(1, default));
        Assert.Equal([700, 0, 0], _world.Proposer.Checkpointed.Select(static one => one.RemainingTTL));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Many_leases_share_the_entries_that_write_and_clear_checkpoints(bool isForwarded)
    {
        long[] ids = [.. Enumerable.Range(1, 100_000).Select(static id => (long)id)];
        foreach (long id in ids[1..])
            _world.Leases.Grant(id, Ttl);
        _world.Seconds(300);
        Assert.Equal(100, _world.Proposer.Proposed.Count);
        foreach (long[] batch in ids.Chunk(1000))
        {
            if (isForwarded)
                await _world.Router.RenewHereAsync(batch, default);
            var waiting = new Queue<LeaseKeepAliveRequest>(batch.Select(id => new LeaseKeepAliveRequest { ID = id }));
            while (waiting.TryDequeue(out LeaseKeepAliveRequest? next))
                Assert.Equal(Ttl, await _world.Expirer.RenewAsync(next.ID, isForwarded ? [] : waiting, default));
        }
        Assert.Equal(200, _world.Proposer.Proposed.Count);
        Assert.All(_world.Leases.Snapshot(), static lease => Assert.Equal(0, lease.RemainingTtl));
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 0)]
    [InlineData(null, 0)]
    public async Task Checkpoints_are_written_only_if_all_voters_run_EtcdNet(bool? isEtcd, int checkpoints)
    {
        _programs.IsEtcd = isEtcd;
        await Guard().CheckAsync(default);
        _world.Seconds(300);
        Assert.Equal(checkpoints, _world.Proposer.Proposed.Count);
    }

    [Theory]
    [InlineData("nothing", 700)]
    [InlineData("etcd", Ttl)]
    [InlineData("restore", Ttl)]
    [InlineData("recovery", Ttl)]
    public async Task A_checkpoint_that_may_have_missed_a_renewal_is_ignored_and_cleared(string cause, long remaining)
    {
        _world.Seconds(300);
        if (cause == "restore")
            _members.Restore([new Member { Id = 1 }, new Member { Id = 2 }], []);
        CheckpointGuard guard = Guard();
        if (cause == "recovery")
            _members.Restore([Started(1)], [2]);
        if (cause == "etcd")
        {
            _programs.IsEtcd = true;
            _world.Proposer.Before = static (_, _) => Task.FromException(EtcdError.Timeout.ToException());
            await Assert.ThrowsAsync<EtcdException>(() => guard.CheckAsync(default));
            _world.Proposer.Before = null;
        }
        Assert.True(_world.Expirer.Promote(_world.Consensus.Current.Term, TimeSpan.Zero, guard.MayBeStale));
        Assert.Equal(remaining, await _world.RemainingAsync(1));

        await guard.CheckAsync(default);
        Assert.Equal(cause == "etcd", guard.MayBeStale);
        _world.Promote(TimeSpan.Zero);
        Assert.Equal(remaining, await _world.RemainingAsync(1));
    }

    private static Member Started(ulong id) => new() { Id = id, ClientUrls = ["http://127.0.0.1:1"] };

    private CheckpointGuard Guard() => new(
        _world.Expirer, _members, 1, new EtcdPeers(() => _programs), _world.Proposer, _world.Time, Logger.None);

    private sealed class Programs : SilentClient, Core.Consensus.Peers.IPeerClient
    {
        public bool? IsEtcd { get; set; } = false;

        public override long? ActiveSince(ulong member) => 0;

        public ValueTask<bool?> AskIsEtcdAsync(ulong member, CancellationToken cancellation) => new(IsEtcd);
    }
}
