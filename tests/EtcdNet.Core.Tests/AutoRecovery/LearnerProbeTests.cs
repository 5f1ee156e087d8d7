using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Operations.AutoRecovery;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Tests.AutoRecovery;

public sealed class LearnerProbeTests
{
    private const long Revision = 100;

    [Fact]
    public async Task An_etcd_learner_is_confirmed_even_if_its_hash_would_time_out() =>
        Assert.True(await HasCaughtUpAsync(leaseError: null, hash: null));

    [Fact]
    public async Task An_etcd_learner_that_is_behind_or_unreachable_is_not_confirmed()
    {
        var current = new MemberHash(1, 0, Revision);
        Assert.False(await HasCaughtUpAsync(EtcdError.Timeout, current));
        Assert.False(await HasCaughtUpAsync(EtcdError.TimeoutDueToConnectionLost, current));
    }

    [Fact]
    public async Task An_older_EtcdNet_learner_needs_an_intact_hash_at_the_revision()
    {
        Assert.True(await HasCaughtUpAsync(EtcdError.NotLeader, new MemberHash(1, 0, Revision)));
        Assert.False(await HasCaughtUpAsync(EtcdError.NotLeader, new MemberHash(1, 0, Revision - 1)));
        Assert.False(await HasCaughtUpAsync(EtcdError.NotLeader, new MemberHash(0, 0, Revision)));
        Assert.False(await HasCaughtUpAsync(EtcdError.NotLeader, hash: null));
    }

    private static Task<bool> HasCaughtUpAsync(EtcdError? leaseError, MemberHash? hash) =>
        LearnerProbe.HasCaughtUpAsync(new Learner(leaseError, hash), 4, Revision, CancellationToken.None);

    private sealed class Learner(EtcdError? leaseError, MemberHash? hash) : SilentClient
    {
        public override ValueTask<MemberHash?> AskHashAsync(
            ulong member, long revision, CancellationToken cancellation) => new(hash);

        public override ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(
            ulong leader, LeaseTimeToLiveRequest request, CancellationToken cancellation) =>
            leaseError is null
                ? new ValueTask<LeaseTimeToLiveResponse?>((LeaseTimeToLiveResponse?)null)
                : throw leaseError.ToException();
    }
}
