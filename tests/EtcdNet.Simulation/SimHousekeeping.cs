using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Loop;

namespace EtcdNet.Simulation;

/// <summary>
/// The applier's background work on simulated storage: incremental compaction, checkpoints and log trimming.
/// </summary>
internal sealed class SimHousekeeping(SimMember member, MemberCore core, World world) : IHousekeeping
{
    private readonly EntryTrimmer _trimmer = new(member.Store.Entries, core.State, world.Settings.CatchUpEntries, slack: world.Settings.CheckpointEntries / 4);
    private ulong _checkpointIndex = member.Machine.ConsistentIndex;
    private bool _isCheckpointing;

    /// <inheritdoc/>
    public bool HasWork => member.Store.Pins == 0 && member.Machine.Compactor.HasWork;

    /// <inheritdoc/>
    public TimeSpan Interval => TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    public bool Step()
    {
        world.Mutation.BeforeHousekeeping(member);
        _trimmer.Trim();
        if (_isCheckpointing && !member.Store.IsCheckpointRunning)
            ReleaseLog();
        if (!_isCheckpointing && !member.Machine.Compactor.IsRunning
            && member.Machine.ConsistentIndex >= _checkpointIndex + world.Settings.CheckpointEntries)
            BeginCheckpoint();
        return HasWork && member.Machine.Compactor.Step(2);
    }

    /// <inheritdoc/>
    public void Finish() => throw new InvalidOperationException("a simulated member never stops in peace");

    private void BeginCheckpoint()
    {
        (_isCheckpointing, _checkpointIndex) = (true, member.Machine.ConsistentIndex);
        member.Store.BeginCheckpoint();
        long duration = world.Random.Next(world.Settings.CheckpointTimeMax);
        member.PlanCheckpoint(duration);
        world.Say(member, $"begins a checkpoint at entry {_checkpointIndex} that takes {duration} microseconds");
    }

    private void ReleaseLog()
    {
        _isCheckpointing = false;
        ulong needed = member.Store.LowestNeededIndex;
        core.Writer.ReleaseBefore(needed);
        world.Say(member, $"makes a checkpoint at entry {_checkpointIndex}, needs the log from {needed}");
    }
}
