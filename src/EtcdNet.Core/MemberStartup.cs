using EtcdNet.Core.Compaction;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Features;
using EtcdNet.Core.History;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.V2;
using EtcdNet.Core.Wiring;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core;

/// <summary>Takes an opened member to readiness, and starts the jobs that run until it stops.</summary>
/// <param name="parts">The member's components.</param>
/// <param name="threads">The consensus threads.</param>
/// <param name="fatal">Called when a job fails.</param>
/// <param name="log">The member's log.</param>
internal sealed class MemberStartup(
    MemberComponents parts, ConsensusThreads threads, Action<Exception> fatal, ILogger log)
{
    private readonly MemberContext _context = parts.Context;
    private readonly List<Task> _jobs = [];

    public bool HasStartedThreads { get; private set; }

    /// <summary>Exchanges history cards. If null, the member takes part in Raft at once.</summary>
    public IHistoryChannel? HistoryChannel { get; set; }

    /// <summary>Completes when the member is ready and all jobs have been started.</summary>
    public async Task RunAsync(Task leaderKnown, IEnumerable<IMemberFeature> features, CancellationToken stop)
    {
        (MemberOptions options, MemberStorage storage, MemberCore core, TimeProvider time, _, _) = _context;
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stop, _context.Stopping);
        CancellationToken cancellation = either.Token;
        if (options.InitialCorruptCheck)
            await parts.Integrity.Corruption.BeforeServingAsync(cancellation).ConfigureAwait(false);
        threads.Start();
        HasStartedThreads = true;
        if (HistoryChannel is { } channel)
        {
            StartJob(end =>
                storage.History.RunAsync(channel, options.BootstrapNeedsAllMembers, core.IsVoterWithLeader, end));
        }
        StartJob(new StoreScrub(storage, time, log).RunAsync);
        AdvanceFirstElection();
        ClusterVersionMonitor versions = parts.Cluster.Versions;
        await versions.Releases.WaitForClusterAsync(leaderKnown, cancellation).ConfigureAwait(false);
        storage.ReleaseRecoveryMemory();
        await new AttributePublisher(options, core.State, core.Proposer, versions.Releases, time, log)
            .PublishAsync(cancellation).ConfigureAwait(false);
        storage.History.MarkCurrent();
        if (core.State is { Role: MemberRole.Replica, ActsAsReplica: false })
            log.Warning("--etcdnet-role=replica has no effect, because this member is a voter; remove the flag");
        // Compare hashes with the peers again now that the log is applied. The first check covered only the last
        // checkpoint.
        await parts.Integrity.BeforeServingAsync(cancellation).ConfigureAwait(false);
        // A sole voter can set the cluster version at once, so that the first clients see it.
        if (core.State.IsSoleLeader)
            await versions.DecideAsync(cancellation).ConfigureAwait(false);
        if (parts.Auth.RootUserBootstrap is { } founding)
            await founding.RunAsync(cancellation).ConfigureAwait(false);
        var defragmentation = new DefragmentationAtStart(
            options.DefragmentAtStartMegabytes, storage.Machine.Backend, core.Applier.Run,
            parts.Capacity.Housekeeping.DefragmentAsync, log);
        StartJob(versions.RunAsync);
        StartJob(versions.OldPeers.RunAsync);
        StartJob(parts.Integrity.RunAsync);
        StartJob(parts.Leases.Checkpoints.RunAsync);
        StartJob(defragmentation.RunAsync);
        foreach (IMemberFeature feature in features)
            StartJob(feature.RunAsync);
        StartJob(new V2Expirer(storage.Machine.V2, core.State, core.Proposer, time, log).RunAsync);
    }

    /// <summary>Waits for the jobs to end. Call it after <see cref="RunAsync"/> has ended.</summary>
    public Task WaitForJobsAsync() => Task.WhenAll(_jobs);

    private void AdvanceFirstElection()
    {
        (MemberOptions options, _, MemberCore core, TimeProvider time, _, _) = _context;
        if (!options.ElectionTickAdvance)
        {
            log.Information("skipping initial election tick advance; {ElectionTicks}", options.ElectionTicks);
            return;
        }
        var election = new FirstElection(
            core.State, () => core.Client, core.Loop.AdvanceElection, options.ElectionTicks, time, log);
        StartJob(async cancellation =>
        {
            await core.Loop.Admitted.WaitAsync(cancellation).ConfigureAwait(false);
            await election.RunAsync(cancellation).ConfigureAwait(false);
        });
    }

    /// <summary>Starts a job that runs until the member stops. Only startup calls this, so it needs no lock.</summary>
    private void StartJob(Func<CancellationToken, Task> run) => _jobs.Add(MonitorAsync(run));

    private async Task MonitorAsync(Func<CancellationToken, Task> run)
    {
        try
        {
            await run(_context.Stopping).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The member is shutting down.
        }
        catch (EtcdException) when (_context.Stopping.IsCancellationRequested)
        {
            // The background job's request failed because the member is shutting down.
        }
        catch (Exception error)
        {
            fatal(error);
        }
    }
}
