using EtcdNet.Hosting.Diagnostics;
using EtcdNet.Server.Versioning;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Host.Migration;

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

    private readonly MigrationGoal _goal;
    private readonly IMigrationHost _host;
    private readonly IMigrationCluster _cluster;
    private readonly Poller _poller;
    private readonly Action<string> _print;
    private readonly ClusterGuard _guard;
    private MigrationJournal _journal;
    private bool _isRollingBack;

    private MemberMigration(
        MigrationGoal goal, IMigrationHost host, IMigrationCluster cluster, Poller poller, Action<string> print)
    {
        (_goal, _host, _cluster, _poller, _print) = (goal, host, cluster, poller, print);
        WalMetadata identity = host.ReadIdentity();
        _guard = new ClusterGuard(cluster, poller, identity);
        _journal = host.ReadJournal() is { } known && new WalMetadata(known.MemberId, known.ClusterId) == identity
            ? known
            : new MigrationJournal(identity.MemberId, identity.ClusterId, goal.Target, MigrationJournal.Finished);
    }

    private bool IsUnfinished => _journal.Step != MigrationJournal.Finished || _journal.HasRunOnOtherData;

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
        _print("check: checking that the cluster can spare this member");
        if (!_host.IsInUse())
            throw new MigrationException(DataNotInUse);
        _host.RejectUnconvertible();
        await _guard.WaitForTurnAsync().ConfigureAwait(false);
        ClusterReport report = await _guard.ObserveAsync().ConfigureAwait(false);
        var plan = new MigrationPlan(report, _goal, await _cluster.HasV2DataAsync(report).ConfigureAwait(false));
        if (plan.Blockers.Count > 0)
        {
            throw new MigrationException(string.Join('\n', plan.Blockers.Select(static blocker =>
                blocker.Command.Length == 0 ? blocker.Message : $"{blocker.Message}: {blocker.Command}")));
        }
        plan.Warnings.ForEach(warning => _print($"Warning: {warning.Message}"));
        await _guard.CompareHashesAsync().ConfigureAwait(false);

        _print("backup: saving and verifying a snapshot");
        MemberReport local = _guard.Local(report)!;
        MemberReport source = local.Member.IsLearner ? report.Members.First(static m => !m.Member.IsLearner) : local;
        _journal = _journal with
        {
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
        if (!isRunning && await _host.StartAsync(program).ConfigureAwait(false) is { } failure)
            throw new MigrationException(failure);
        await _poller.UntilAsync(() => WhyNotServingAsync(program)).ConfigureAwait(false);
        Begin(CatchUpStep, "waiting for the member to catch up");
        await _guard.CatchUpAsync().ConfigureAwait(false);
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
        MemberReport? local = _guard.Local(await _guard.ObserveAsync().ConfigureAwait(false));
        if (local?.Status is null)
            return $"{program} does not respond: {local?.Error ?? "the cluster is unavailable"}";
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
        _journal = _journal with { HasRunOnOtherData = true };
        try
        {
            _host.WriteJournal(_journal);
        }
        catch (Exception error) when (MigrationException.IsFailure(error))
        {
            _print($"Warning: do not repeat this command. The journal could not record that {OtherDataInUse}: "
                + MigrationException.Describe(error));
        }
        return true;
    }

    /// <summary>Rolls back if that is safe, and returns a description of the member's state.</summary>
    private async Task<string> RecoverAsync(string cause)
    {
        if (!IsUnfinished)
            return "The member was not stopped, and its data is unchanged.";
        try
        {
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
            return $"Rolled back: the member runs {_goal.Source} with all its data.";
        }
        catch (Exception error) when (MigrationException.IsFailure(error))
        {
            if (_journal.HasRunOnOtherData)
                return $"The rollback did not finish: {OtherDataInUse}\n{OutdatedCopyAdvice}";
            return $"The rollback did not finish: {MigrationException.Describe(error)}\nThe member may be down. Fix "
                + $"the cause and repeat the command, or use --to {_goal.Source}. Do not restore older files.";
        }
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
