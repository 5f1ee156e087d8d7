using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Raft;

namespace EtcdNet.Simulation;

/// <summary>
/// Shows the work that passes between a member's stages to the oracle and the mutation, and schedules the stage that
/// receives it.
/// </summary>
internal sealed class SimRouter(MemberCore core, SimMember member, World world) : StageRouter(core, member)
{
    /// <inheritdoc/>
    public override void Append(Message work)
    {
        world.Oracle.Written(member, work);
        if (work.Vote != 0 && work.Entries.Count == 0)
            world.Tempt(member);
        base.Append(world.Mutation.OnAppend(member, work));
        member.PlanWriter();
    }

    /// <inheritdoc/>
    public override void Apply(Message work)
    {
        world.Oracle.Applied(member, work.Entries);
        world.Mutation.OnApply(member, work.Entries);
        if (member.Misapply is { } alter)
        {
            work = Mutations.Messages.Copy(work, entries:
                [.. work.Entries.Select(entry => entry.Type == EntryType.Normal ? alter(entry) : entry)]);
        }

        if (world.StoresCommitIndex && !world.Mutation.AppliesAccessAtOnce)
            base.Apply(work);
        else
            Release(work);
    }

    /// <inheritdoc/>
    public override void Release(Message work)
    {
        base.Release(work);
        member.PlanApplier();
    }

    /// <inheritdoc/>
    public override void StoreCommit(bool isAwaited)
    {
        if (!world.StoresCommitIndex)
            return;
        base.StoreCommit(isAwaited);
        member.PlanWriter();
    }

    /// <inheritdoc/>
    public override void Install(IReceivedState state)
    {
        base.Install(state);
        member.PlanApplier();
    }

    /// <inheritdoc/>
    public override void OnReadConfirmed(ulong round, ulong index) =>
        base.OnReadConfirmed(round, world.Mutation.OnReadConfirmed(index));
}
