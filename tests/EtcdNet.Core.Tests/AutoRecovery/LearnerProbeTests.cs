using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Operations.AutoRecovery;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Tests.AutoRecovery;

public sealed class LearnerProbeTests
{
    [Fact]
    public async Task An_etcd_learner_that_answers_is_confirmed() =>
        Assert.True(await HasCaughtUpAsync(leaseError: null));

    [Fact]
    public async Task An_etcd_learner_that_is_behind_or_unreachable_is_not_confirmed()
    {
        Assert.False(await HasCaughtUpAsync(EtcdError.Timeout));
        Assert.False(await HasCaughtUpAsync(EtcdError.TimeoutDueToConnectionLost));
    }

    [Fact]
    public async Task An_EtcdNet_learner_is_not_confirmed_without_its_report() =>
        Assert.False(await HasCaughtUpAsync(EtcdError.NotLeader));

    private static Task<bool> HasCaughtUpAsync(EtcdError? leaseError) =>
        LearnerProbe.HasCaughtUpAsync(new Learner(leaseError), 4, CancellationToken.None);

    private sealed class Learner(EtcdError? leaseError) : SilentClient
    {
        public override ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(
            ulong leader, LeaseTimeToLiveRequest request, CancellationToken cancellation) =>
            leaseError is null
                ? new ValueTask<LeaseTimeToLiveResponse?>((LeaseTimeToLiveResponse?)null)
                : throw leaseError.ToException();
    }
}
