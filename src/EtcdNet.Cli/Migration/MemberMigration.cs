using EtcdNet.Core.Versioning;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// Moves the local member to another program, one step at a time. Each run decides from the files and the process what
/// remains to be done, so it can follow an interruption at any point.
/// </summary>
/// <remarks>
/// A member never starts on data older than what it has acknowledged. A conversion locks the current data and replaces
/// it in place, and nothing here moves a replaced copy back. A rollback is another conversion of the current data. This
/// also holds if a supervisor starts either program at any time.
/// </remarks>
internal sealed class MemberMigration
{
    private const string StopStep = "stop";
    private const string StartStep = "start";
    private const string CatchUpStep = "catch-up";
    private const string CompareStep = "compare";
    private const string OtherDataInUse = "the member was seen running on a directory other than --data-dir";

    private const string DataNotInUse =
        "no server is running on --data-dir, so it may be an outdated copy; name the running member's one";

    private const string OutdatedCopyAdvice =
        "--data-dir may now be an outdated copy, so never start the member on it. Keep the member on the directory "
        + "that it uses, or remove it from the cluster and add it again with an empty data directory. "
        + "Only if --data-dir holds the member's latest data, delete fixtures/etcdnet/migration.json in it to clear "
        + "this error, and start the member yourself.";

    private const string LeftClusterAdvice =
        "--data-dir now holds a cluster of its own, so never start the member on it. Remove the member from its "
        + "cluster, and add it again with an empty data directory.";

    private readonly MigrationGoal _goal;
    private readonly IMigrationHost _host;
    private readonly IMigrationCluster _cluster;
    private readonly Poller _poller;
    private readonly Action<string> _print;
    private readonly ClusterGuard _guard;
    private readonly StartWatch _watch;

    // What clients may have experienced. Every failure ends with these notes, even after a successful rollback.
    private readonly List<string> _notes = [];
    private MigrationJournal _journal;
    private bool _isRollingBack;

    // The program that this run has started, until it is seen serving as the member or is known to have stopped.
    private string? _unverified;
    private bool _isWrongServerRunning;

    private MemberMigration(
        MigrationGoal goal, IMigrationHost host, IMigrationCluster cluster, Poller poller, Action<string> print)
    {
        (_goal, _host, _cluster, _poller, _print) = (goal, host, cluster, poller, print);
        WalMetadata identity = host.ReadIdentity();
        _guard = new ClusterGuard(cluster, poller, identity);
        _watch = new StartWatch(cluster, goal);
        _journal = host.ReadJournal() is { } known && new WalMetadata(known.MemberId, known.ClusterId) == identity
            ? known
            : new MigrationJournal(identity.MemberId, identity.ClusterId, goal.Target, MigrationJournal.Finished);
    }

    private bool IsUnfinished =>
        _journal.Step != MigrationJournal.Finished || _journal.HasRunOnOtherData || _journal.HasLeftCluster;

    /// <summary>Migrates the member, or continues its migration. The caller must hold the host's lock.</summary>
    /// <exception cref="MigrationException">A step failed. The message says what state the member is in.</exception>
    public static async Task RunAsync(
        MigrationGoal goal, IMigrationHost host, IMigrationCluster cluster, Poller poller, Action<string> print)
    {
        host.ResolveConversions();
        var migration = new MemberMigration(goal, host, cluster, poller, print);
        try
        {
            // A finished migration also releases the lock, which a run that was killed at its very end still holds.
            if (!migration.IsUnfinished && host.ReadFormat() == goal.Target)
                print($"The member's data already belongs to {goal.Target}; nothing to do.");
            else
                await migration.MigrateAsync().ConfigureAwait(false);
        }
        catch (MigrationException error) when (migration._notes.Count > 0)
        {
            throw new MigrationException(string.Join('\n', migration._notes.Prepend(error.Message)), error);
        }
        finally
        {
            await cluster.UnlockAsync(migration._journal.MemberId).ConfigureAwait(false);
        }
    }

    private async Task MigrateAsync()
    {
        // Wrong endpoints or credentials fail here, and must not cause a rollback.
        if (IsUnfinished)
            await ResumeAsync().ConfigureAwait(false);
        try
        {
            if (!IsUnfinished)
                await CheckAndBackUpAsync().ConfigureAwait(false);
            await SwitchToAsync(_goal.Target).ConfigureAwait(false);
            Begin(CompareStep, "comparing the hashes of the members");
            long revision = await _guard.CompareHashesAsync().ConfigureAwait(false);
            Record(MigrationJournal.Finished);
            string hashes = revision == 0 ? "A learner has no hash" : $"The hashes match at revision {revision}";
            _print($"Member {_journal.MemberId:x} runs {_goal.Target}. {hashes}. The backup is {_journal.Backup}.");
        }
        catch (Exception error) when (MigrationException.IsFailure(error))
        {
            string cause = MigrationException.Describe(error);
            throw new MigrationException($"{cause}\n{await RecoverAsync(cause).ConfigureAwait(false)}", error);
        }
    }

    private async Task ResumeAsync()
    {
        _cluster.AddEndpoints(_journal.Endpoints);
        _host.RaiseFence(_journal);
        if (_journal.Step == StartStep && await FindWrongAsync(_journal.Target).ConfigureAwait(false) is { } wrong)
        {
            await StopWrongServerAsync(wrong, _journal.Target).ConfigureAwait(false);
            if (_isWrongServerRunning)
                throw new MigrationException(wrong.Evidence);
        }
        if (_journal.HasLeftCluster)
            throw new MigrationException(LeftClusterAdvice);
        // A copy of a data directory includes its journal.
        if (await RunsOnOtherDataAsync().ConfigureAwait(false))
            throw new MigrationException($"{OtherDataInUse}\n{OutdatedCopyAdvice}");
        _print($"Resuming the migration to {_journal.Target}, which reached the step {_journal.Step}.");
        ClusterReport report = await _guard.ObserveAsync().ConfigureAwait(false);
        // A member that serves with its previous program needs new checks and a new backup.
        if (_guard.Local(report)?.Status is not null && _host.IsInUse() && _host.ReadFormat() == _goal.Source)
            Record(MigrationJournal.Finished);
        if (_goal.EtcdRelease is { } release)
            _journal = _journal with { EtcdRelease = release.ToString() };
    }

    private async Task CheckAndBackUpAsync()
    {
        _print("check: checking the cluster, the services and the free space");
        if (!_host.IsInUse())
            throw new MigrationException(DataNotInUse);
        _host.RejectUnconvertible();
        await _guard.WaitForTurnAsync().ConfigureAwait(false);
        ClusterReport report = await _guard.ObserveAsync().ConfigureAwait(false);
        HostFindings found = _guard.Local(report) is { Status: not null } responding
            ? await _host.InspectAsync(_goal, responding, MigrationPlan.ClusterVersionOf(report)).ConfigureAwait(false)
            : new HostFindings();
        var plan = new MigrationPlan(
            report, _goal with { EtcdRelease = _goal.EtcdRelease ?? found.EtcdRelease },
            await _cluster.HasV2DataAsync(report).ConfigureAwait(false));
        foreach (string warning in found.Warnings.Concat(plan.Warnings.Select(static warning => warning.Message)))
            _print($"Warning: {warning}");
        if (plan.Blockers.Count + found.Blockers.Count > 0)
        {
            throw new MigrationException(string.Join('\n', plan.Blockers.Select(static blocker =>
                blocker.Command.Length == 0 ? blocker.Message : $"{blocker.Message}: {blocker.Command}")
                .Concat(found.Blockers)));
        }
        await _guard.CompareHashesAsync().ConfigureAwait(false);

        _print("backup: saving and verifying a snapshot");
        MemberReport local = _guard.Local(report)!;
        MemberReport source = local.Member.IsLearner ? report.Members.First(static m => !m.Member.IsLearner) : local;
        IEnumerable<EtcdUrl> urls = local.Member.ClientURLs.Concat(local.Member.PeerURLs)
            .Select(MigrationCluster.Parse).OfType<EtcdUrl>().Concat(found.ClientListeners).Concat(found.PeerListeners);
        _journal = _journal with
        {
            OwnUrls = await _watch.FindOwnUrlsAsync(report, local, found.ClientListeners).ConfigureAwait(false),
            Ports = [.. urls.Select(static url => url.Port).Distinct()],
            Backup = await _cluster.BackUpAsync(source).ConfigureAwait(false),
            EtcdRelease = _goal.Source == MigrationGoal.Etcd ? local.Status!.Version : $"{plan.EtcdRelease}",
            Endpoints = [.. report.Members.Select(static member => member.Endpoint).OfType<string>()],
        };
    }

    /// <summary>Runs the steps that remain until the member serves with a program and has caught up.</summary>
    private async Task SwitchToAsync(string program)
    {
        if (_host.ReadFormat() is var current && current != program)
        {
            if (program == MigrationGoal.Etcd)
                await RejectOutdatedEtcdAsync().ConfigureAwait(false);
            await StopAsync(current).ConfigureAwait(false);
            Begin("convert", $"converting the data for {program}");
            _host.ConvertTo(program);
        }
        bool isRunning = _host.IsInUse();
        // A supervisor may have restarted the member on another directory since it was stopped.
        if (!isRunning)
            await RejectOtherDataAsync().ConfigureAwait(false);
        Begin(StartStep, isRunning ? $"waiting for {program} to respond" : $"starting {program}");
        _host.TakeRefusal();
        if (!isRunning)
            await StartAsync(program).ConfigureAwait(false);
        await _poller.UntilAsync(() => WhyNotServingAsync(program)).ConfigureAwait(false);
        Begin(CatchUpStep, "waiting for the member to catch up");
        await _guard.CatchUpAsync().ConfigureAwait(false);
    }

    /// <summary>Runs the start command and watches what it starts, because it may wait for the real member.</summary>
    private async Task StartAsync(string program)
    {
        using var abort = new CancellationTokenSource();
        _unverified = program;
        Task<string?> command = _host.StartAsync(program, abort.Token);
        WrongServer? wrong = null;
        try
        {
            while (wrong is null && await Task.WhenAny(command, _poller.PauseAsync()).ConfigureAwait(false) != command)
            {
                RejectRefusal();
                wrong = await FindWrongAsync(program).ConfigureAwait(false);
            }
        }
        finally
        {
            await abort.CancelAsync().ConfigureAwait(false);
            await command.ConfigureAwait(false);
        }
        await RejectAsync(wrong, program).ConfigureAwait(false);
        if (await command.ConfigureAwait(false) is not { } failure)
            return;
        await RejectAsync(await FindWrongAsync(program).ConfigureAwait(false), program).ConfigureAwait(false);
        RejectRefusal();
        throw new MigrationException(failure);
    }

    /// <summary>Wrong endpoints must not get a server stopped, so they count only once they are verified.</summary>
    private Task<WrongServer?> FindWrongAsync(string program) =>
        _guard.HasSeenCluster ? _watch.FindAsync(_journal, program) : _watch.FindAtOwnUrlsAsync(_journal);

    private void RejectRefusal()
    {
        if (_host.TakeRefusal() is not { } reason)
            return;
        _unverified = null;
        throw new MigrationException($"etcdnet refused to start in the member's place, because {reason}. It served no "
            + "client. See etcdnet migrate config --help");
    }

    private async Task RejectAsync(WrongServer? wrong, string program)
    {
        if (wrong is null)
            return;
        await StopWrongServerAsync(wrong, program).ConfigureAwait(false);
        throw new MigrationException(wrong.Evidence);
    }

    /// <summary>Stops a server without asking whether the cluster can spare it, and notes the outcome.</summary>
    private async Task StopWrongServerAsync(WrongServer wrong, string program)
    {
        string exposure = wrong.IsSeparate
            ? "Clients may have reached the wrong server: the cluster does not have what they wrote to it, and what "
                + "they read was not the cluster's data."
            : "Clients may have reached the wrong server.";
        _print($"Stopping {program} at once: {wrong.Evidence}. {exposure}");
        (_unverified, _isWrongServerRunning) = (null, true);
        if (wrong is { IsSeparate: true, HasOwnId: true } && _host.IsInUse())
            Remember(_journal with { HasLeftCluster = true }, "the member has left its cluster");
        try
        {
            string? failure = await _host.StopAsync(program).ConfigureAwait(false);
            await _poller.UntilAsync(async () =>
            {
                if (await FindWrongAsync(program).ConfigureAwait(false) is not null)
                    return failure is null ? "it still responds" : throw new MigrationException(failure);
                return _host.IsInUse() ? "the data is still in use" : null;
            }).ConfigureAwait(false);
            _isWrongServerRunning = false;
            _notes.Add(exposure);
        }
        catch (Exception error) when (MigrationException.IsFailure(error))
        {
            _notes.Add($"The wrong server may still be running ({MigrationException.Describe(error)}). Stop it now, "
                + $"and then repeat the command. {exposure}");
        }
    }

    /// <summary>The cluster version rises once no etcd 3.5 is left, and that etcd can then no longer start.</summary>
    private async Task RejectOutdatedEtcdAsync()
    {
        Version? cluster = MigrationPlan.ClusterVersionOf(await _guard.ObserveAsync().ConfigureAwait(false));
        if (EtcdVersion.Minor(_journal.EtcdRelease) is { } release && release < cluster)
            throw new MigrationException($"etcd {release} cannot join the cluster, which is now at version {cluster}");
    }

    private async Task StopAsync(string program)
    {
        bool wasRunning = _host.IsInUse();
        if (wasRunning)
        {
            _print("move-leader: moving leadership away and checking the other members again");
            await _guard.PrepareStopAsync().ConfigureAwait(false);
        }
        // No run has stopped the member yet, so it may have moved to another directory even if it does not respond.
        // This check precedes the journal entry, which would allow a rollback or a later run to start this copy.
        if (!IsUnfinished && !_host.IsInUse())
        {
            await RejectOtherDataAsync().ConfigureAwait(false);
            throw new MigrationException(DataNotInUse);
        }
        _host.RaiseFence(_journal);
        Begin(StopStep, $"stopping {program}");
        // A member that has moved to another directory since the first check can no longer be detected once it stops.
        await RejectOtherDataAsync().ConfigureAwait(false);
        // The command also runs for a member that is down, because a supervisor may be about to restart it.
        if (await _host.StopAsync(program).ConfigureAwait(false) is { } failure && wasRunning)
            throw new MigrationException(failure);
        await _poller.UntilAsync(async () =>
        {
            const string StillInUse = "the data is still in use after the stop command";
            if (_host.IsInUse())
                return StillInUse;
            // Both programs stop responding before they unlock their data, so a response comes from other data.
            await RejectOtherDataAsync().ConfigureAwait(false);
            return _host.IsInUse() ? StillInUse : null;
        }).ConfigureAwait(false);
    }

    private async Task<string?> WhyNotServingAsync(string program)
    {
        RejectRefusal();
        await RejectAsync(await FindWrongAsync(program).ConfigureAwait(false), program).ConfigureAwait(false);
        ClusterReport report = await _guard.ObserveAsync().ConfigureAwait(false);
        // The server may have begun to respond between the two observations.
        await RejectAsync(_watch.Judge(report, _journal, program), program).ConfigureAwait(false);
        MemberReport? local = _guard.Local(report);
        if (local?.Status is null)
            return $"{program} does not respond: {local?.Error ?? "the cluster is unavailable"}";
        _unverified = null;
        // The locks are probed only now, because probing could make a starting server fail to take them.
        if (!_host.IsInUse())
        {
            await RejectOtherDataAsync().ConfigureAwait(false);
            return $"{program} has exited";
        }
        // etcd cannot open EtcdNet's files, and EtcdNet imports etcd's, so the format identifies the program.
        return _host.ReadFormat() is var running && running == program
            ? null
            : throw new MigrationException($"{running} was started instead of {program}");
    }

    private async Task RejectOtherDataAsync()
    {
        if (await RunsOnOtherDataAsync().ConfigureAwait(false))
            throw new MigrationException(OtherDataInUse);
    }

    /// <summary>
    /// Returns whether the member was seen responding from another directory, where it may have acknowledged writes.
    /// The locks are probed before and after the observation, because the member may be starting or exiting. The
    /// journal keeps the finding, because a later run cannot observe it once the member has been stopped.
    /// </summary>
    private async Task<bool> RunsOnOtherDataAsync()
    {
        if (_journal.HasRunOnOtherData || _host.IsInUse())
            return _journal.HasRunOnOtherData;
        ClusterReport report = await _guard.ObserveAsync().ConfigureAwait(false);
        if (_guard.Local(report)?.Status is null || _host.IsInUse())
            return false;
        Remember(_journal with { HasRunOnOtherData = true }, OtherDataInUse);
        return true;
    }

    /// <summary>Records a finding that forbids starting the member on its data.</summary>
    private void Remember(MigrationJournal journal, string finding)
    {
        _journal = journal;
        try
        {
            _host.WriteJournal(_journal);
        }
        catch (Exception error) when (MigrationException.IsFailure(error))
        {
            _print($"Warning: do not repeat this command. The journal could not record that {finding}: "
                + MigrationException.Describe(error));
        }
    }

    /// <summary>Rolls back if that is safe, and returns a description of the member's state.</summary>
    private async Task<string> RecoverAsync(string cause)
    {
        if (!IsUnfinished)
            return "The member was not stopped, and its data is unchanged.";
        try
        {
            await AccountForUnverifiedAsync().ConfigureAwait(false);
            if (_journal.HasLeftCluster)
                return $"Not rolled back. {LeftClusterAdvice}";
            if (_isWrongServerRunning)
                return "Not rolled back.";
            if (await RunsOnOtherDataAsync().ConfigureAwait(false))
                return $"Not rolled back. {OutdatedCopyAdvice}";
            // Converting the data again would not repair it, and would interrupt a member that is serving.
            if (_journal.Step is CatchUpStep or CompareStep && _host.IsInUse() && _host.ReadFormat() == _goal.Target)
                return $"The member runs {_goal.Target}, but is not verified. Repeat the command to verify it.";
            _print($"Rolling back to {_goal.Source}: {cause}");
            _isRollingBack = true;
            _host.ResolveConversions();
            await SwitchToAsync(_goal.Source).ConfigureAwait(false);
            Record(MigrationJournal.Finished);
            return $"Rolled back: the member runs {_goal.Source} on --data-dir and has caught up with its cluster.";
        }
        catch (Exception error) when (MigrationException.IsFailure(error))
        {
            if (_journal.HasLeftCluster)
                return $"The rollback did not finish: {MigrationException.Describe(error)}\n{LeftClusterAdvice}";
            if (_journal.HasRunOnOtherData)
                return $"The rollback did not finish: {OtherDataInUse}\n{OutdatedCopyAdvice}";
            return $"The rollback did not finish: {MigrationException.Describe(error)}\nThe member may be down. Fix "
                + $"the cause and repeat the command, or use --to {_goal.Source}. Do not restore older files.";
        }
    }

    /// <summary>Stops a wrong server that has appeared since the failure, or notes that one may have run.</summary>
    private async Task AccountForUnverifiedAsync()
    {
        if (_unverified is not { } program)
            return;
        if (await FindWrongAsync(program).ConfigureAwait(false) is { } wrong)
        {
            await StopWrongServerAsync(wrong, program).ConfigureAwait(false);
            return;
        }
        _unverified = null;
        _notes.Add($"The command to start {program} was run, but {program} was not verified as this member. If it ran "
            + "with other settings, clients may have reached it.");
    }

    /// <summary>Records a step durably before any of its effects.</summary>
    private void Begin(string step, string description)
    {
        Record(step);
        _print($"{step}: {description}");
    }

    private void Record(string step)
    {
        MigrationJournal next = _journal with { Target = _isRollingBack ? _goal.Source : _goal.Target, Step = step };
        try
        {
            _host.WriteJournal(next);
        }
        catch (IOException) when (_isRollingBack)
        {
            // A full disk must not keep the member down. The stored journal already marks the migration as unfinished.
        }
        _journal = next;
    }
}
