using EtcdNet.Core.Consensus.Proposals;

namespace EtcdNet.Simulation;

/// <summary>
/// A transport thread of one member incarnation. As in production, the requests that it reads together are submitted as
/// one batch, and their responses return to it in batches.
/// </summary>
internal sealed class SimSocketLoop : IProposalClient
{
    private readonly World _world;
    private readonly SimMember _member;
    private readonly int _life;

    public SimSocketLoop(World world, SimMember member)
    {
        (_world, _member, _life) = (world, member, member.Life);
        PostBatch = PostCompletion = Post;
    }

    /// <inheritdoc/>
    public TimeSpan? TimeLeft => null;

    /// <inheritdoc/>
    public CancellationToken Cancellation => CancellationToken.None;

    /// <inheritdoc/>
    public Action<IThreadPoolWorkItem>? PostCompletion { get; }

    /// <inheritdoc/>
    public Action<IThreadPoolWorkItem>? PostBatch { get; }

    /// <inheritdoc/>
    public void Applied(long startedAt, TimeSpan took)
    {
        // The simulation has no request traces.
    }

    // The thread is sometimes busy for so long that the leader changes while a batch waits.
    private void Post(IThreadPoolWorkItem work) =>
        _world.Schedule.After(_world.Random.Next(_world.Random.Next(20) == 0 ? 100_000 : 1_000), () => Run(work));

    private void Run(IThreadPoolWorkItem work)
    {
        if (_member.Life != _life)
            return;
        if (_member.PausedUntil > _world.Schedule.Now)
        {
            _world.Schedule.After(_member.PausedUntil - _world.Schedule.Now, () => Run(work));
            return;
        }

        work.Execute();
        _member.PlanLoop(0);
        _world.PollClients();
    }
}
