using EtcdNet.Core.Capacity;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Membership;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.AutoRecovery;

/// <summary>Connects automatic recovery to a running member.</summary>
internal sealed class RecoveryCluster(
    MemberCore core, StateMachine.StateMachine machine, MembershipChanges changes, Headroom headroom) : IRecoveryCluster
{
    /// <inheritdoc/>
    public ConsensusStatus Status => core.State.Current;

    /// <inheritdoc/>
    public IReadOnlyList<Member> Members => machine.Members.Members;

    /// <inheritdoc/>
    public long Revision => machine.Store.CurrentRevision;

    /// <inheritdoc/>
    public long NoSpaceClearCount => machine.Alarms.NoSpaceClearCount;

    /// <inheritdoc/>
    public AlarmMember[] Alarms(AlarmType type) => machine.Alarms.Get(type);

    /// <inheritdoc/>
    public DateTimeOffset? ActiveSince(ulong member) => core.Client?.ActiveSince(member);

    /// <inheritdoc/>
    public async Task<ulong> MatchIndexAsync(ulong member, CancellationToken cancellation)
    {
        RaftStatus status =
            await core.Loop.InspectAsync(static node => node.Status, cancellation).ConfigureAwait(false);
        return status.Progress.FirstOrDefault(progress => progress.Id == member).Match;
    }

    /// <inheritdoc/>
    public Task<MemberCondition> AskConditionAsync(ulong member, CancellationToken cancellation)
    {
        if (member == core.State.MemberId)
        {
            return Task.FromResult(new MemberCondition(true, null)
            {
                AppliedIndex = core.State.AppliedIndex,
                SpaceShortage = headroom.DescribeShortage(),
            });
        }
        return core.Client?.AskConditionAsync(member, cancellation)
            ?? Task.FromResult(new MemberCondition(false, "this member has no connection to it"));
    }

    /// <inheritdoc/>
    public Task<bool> HasCaughtUpAsync(ulong member, long revision, CancellationToken cancellation) =>
        core.Client is { } client
            ? LearnerProbe.HasCaughtUpAsync(client, member, revision, cancellation)
            : Task.FromResult(false);

    /// <inheritdoc/>
    public async Task PromoteAsync(ulong member, ulong term, CancellationToken cancellation) =>
        await changes.PromoteAsLeaderAsync(member, term, cancellation).ConfigureAwait(false);

    /// <inheritdoc/>
    public async Task DisarmAsync(ulong member, ulong term, CancellationToken cancellation)
    {
        // The entry needs no user. Both etcd and EtcdNet authorize alarm requests only in the RPC, not when applying.
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Deactivate,
            MemberID = member,
            Alarm = AlarmType.Nospace,
        };
        await core.Proposer.ProposeAsLeaderAsync(new InternalRaftRequest { Alarm = alarm }, term, cancellation)
            .ConfigureAwait(false);
    }
}
