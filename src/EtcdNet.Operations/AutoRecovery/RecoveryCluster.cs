using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Features;
using EtcdNet.Protocol.Etcdserverpb;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Operations.AutoRecovery;

/// <summary>Connects automatic recovery to a running member.</summary>
internal sealed class RecoveryCluster(MemberView view) : IRecoveryCluster
{
    /// <inheritdoc/>
    public ConsensusStatus Status => view.Status.Current;

    /// <inheritdoc/>
    public IReadOnlyList<Member> Members => view.Machine.Members.Members;

    /// <inheritdoc/>
    public long NoSpaceClearCount => view.Machine.Alarms.NoSpaceClearCount;

    /// <inheritdoc/>
    public AlarmMember[] Alarms(AlarmType type) => view.Machine.Alarms.Get(type);

    /// <inheritdoc/>
    public bool IsReplica(ulong member) => view.Status.IsReplica(member);

    /// <inheritdoc/>
    public long? ActiveSince(ulong member) => view.Peers?.ActiveSince(member);

    /// <inheritdoc/>
    public Task<ulong> MatchIndexAsync(ulong member, CancellationToken cancellation) =>
        view.MatchIndexAsync(member, cancellation);

    /// <inheritdoc/>
    public Task<MemberCondition> AskConditionAsync(ulong member, CancellationToken cancellation)
    {
        if (member == Status.MemberId)
        {
            return Task.FromResult(new MemberCondition(true, null)
            {
                AppliedIndex = Status.AppliedIndex,
                SpaceShortage = view.DescribeSpaceShortage(),
            });
        }
        return view.Peers?.AskConditionAsync(member, cancellation)
            ?? Task.FromResult(new MemberCondition(false, "this member has no connection to it"));
    }

    /// <inheritdoc/>
    public Task<bool> HasCaughtUpAsync(ulong member, CancellationToken cancellation) =>
        view.Peers is { } client
            ? LearnerProbe.HasCaughtUpAsync(client, member, cancellation)
            : Task.FromResult(false);

    /// <inheritdoc/>
    public Task PromoteAsync(ulong member, ulong term, CancellationToken cancellation) =>
        view.PromoteAsync(member, term, cancellation);

    /// <inheritdoc/>
    public Task DisarmAsync(ulong member, ulong term, CancellationToken cancellation)
    {
        // The entry needs no user. Both etcd and EtcdNet authorize alarm requests only in the RPC, not when applying.
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Deactivate,
            MemberID = member,
            Alarm = AlarmType.Nospace,
        };
        return view.ProposeAsync(new InternalRaftRequest { Alarm = alarm }, term, cancellation);
    }
}
