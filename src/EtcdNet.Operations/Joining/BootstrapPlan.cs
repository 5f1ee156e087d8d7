using System.Security.Cryptography;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using Serilog;

namespace EtcdNet.Operations.Joining;

/// <summary>The state with which a new cluster starts, given its backups and the operator's choice.</summary>
/// <param name="Text">A description, which must be equal on all members. It is empty if the member has to wait.</param>
public sealed record BootstrapPlan(string Text)
{
    internal const string Flag = "--etcdnet-join-recovery";

    internal const string OtherCluster = ". Only their member names match, as is usual after scaling, so check that no "
        + "other cluster uses this destination";

    /// <summary>Why the cluster must not start yet, or null.</summary>
    public JoinStep.Wait? Wait { get; private init; }

    /// <summary>Creates the member's data directory; null if the cluster starts without data.</summary>
    public Func<RestorePlan, ILogger, RestoredMember>? Restore { get; private init; }

    /// <summary>Lists the backups, and applies the choice to them.</summary>
    public static async Task<BootstrapPlan> MakeAsync(
        JoinStep.Bootstrap cluster, RecoveryChoice choice, BackupPlan? backups, CancellationToken cancellation)
    {
        try
        {
            if (backups?.Targets.OfType<DirectoryTarget>().FirstOrDefault() is { Location: var directory }
                && !Directory.Exists(directory))
            {
                return Waiting("backups", $"all members are empty, but the backup directory {directory} is missing; "
                    + "mount its volume, or create the directory if this is a new cluster");
            }
            // A choice that was left in place after an earlier disaster must not decide about a newer history.
            if (await FindNewestAsync(cluster, backups, cancellation).ConfigureAwait(false) is { } newest
                && newest.ChoiceId is var id && id != choice.Restore && id != choice.Discard)
            {
                return Waiting("choice", "all members are empty, but the cluster has backups, the last from "
                    + $"{RestoreTarget.Format(newest.Time)}, whose archived log may reach further. If each member has "
                    + "its own backup directory, follow \"Restore to a revision or time\" in "
                    + "docs/operations/backup-restore.md. If they share a destination, restart all members with "
                    + $"{Flag}=restore:{id:x16} (in a configuration file, '{Flag[2..]}: restore:{id:x16}'). To start "
                    + $"WITHOUT that data, use {Flag}=discard:{id:x16} ('{Flag[2..]}: discard:{id:x16}')"
                    + (choice == new RecoveryChoice() ? "" : ". The current value is ignored because it does not name "
                        + $"that history; to restore older data instead, add discard:{id:x16} to it after a comma")
                    + (newest.Cluster == cluster.ClusterId ? "" : OtherCluster));
            }
            if (choice.Restore != 0)
                return await FromBackupsAsync(choice, backups, cancellation).ConfigureAwait(false);
            if (choice.Snapshot is not { } path)
                return new BootstrapPlan(JoinRules.EmptyPlan);
            if (!File.Exists(path))
                return Waiting("restore", $"the snapshot file {path} does not exist");
            return await FromFileAsync(path, backups, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return Waiting("backups", $"all members are empty, but the backups cannot be read: {error.Message}");
        }
    }

    /// <summary>Returns a plan that cannot be carried out yet.</summary>
    public static BootstrapPlan Waiting(string kind, string text) => new("") { Wait = new JoinStep.Wait(kind, text) };

    internal static async Task<BackupName?> FindNewestAsync(
        JoinStep.Bootstrap cluster, BackupPlan? backups, CancellationToken cancellation)
    {
        BackupName? newest = null;
        foreach (IBackupTarget target in backups?.Targets ?? [])
            await target.VisitAsync(Consider, cancellation).ConfigureAwait(false);
        return newest;

        void Consider(string name)
        {
            // The cluster ID depends on the members of the first bootstrap, so their names count too.
            if (BackupName.Parse(name) is { } backup
                && (backup.Cluster == cluster.ClusterId || cluster.Members.Any(member => backup.IsOf(member.Name)))
                && (newest is null || (backup.Time, backup.ChoiceId).CompareTo((newest.Time, newest.ChoiceId)) > 0))
                newest = backup;
        }
    }

    private static async Task<BootstrapPlan> FromFileAsync(
        string path, BackupPlan? backups, CancellationToken cancellation)
    {
        using FileStream file = File.OpenRead(path);
        byte[] hash = await SHA256.HashDataAsync(file, cancellation).ConfigureAwait(false);
        List<BackupHistory> all = [];
        foreach (IBackupTarget target in backups?.Targets ?? [])
            all.AddRange(BackupHistory.In(await target.ListAsync(cancellation).ConfigureAwait(false)));
        // The members compare their plans before they read the file, so the plan must suit any revision in it.
        long least = new RevisionBump(all).After(0);
        return new BootstrapPlan($"a snapshot file with the SHA-256 hash {Convert.ToHexStringLower(hash)}, "
            + $"above revision {least}")
        {
            Restore = (plan, _) => SnapshotRestore.Run(plan with
            {
                File = path,
                ChooseRevision = revision => Math.Max(revision + RevisionBump.Margin, least + 1),
            }),
        };
    }

    private static async Task<BootstrapPlan> FromBackupsAsync(
        RecoveryChoice choice, BackupPlan? backups, CancellationToken cancellation)
    {
        BootstrapPlan best = Waiting("restore", $"no backup destination has history {choice.Restore:x16}; check "
            + $"{Flag} and the backup settings");
        DateTimeOffset bestEnd = default;
        foreach (IBackupTarget target in backups?.Targets ?? [])
        {
            IReadOnlyList<BackupHistory> all =
                BackupHistory.In(await target.ListAsync(cancellation).ConfigureAwait(false));
            // The bucket comes last. All members share it, so it is preferred unless it has fallen behind.
            if (all.LastOrDefault(one => one.Sources[0].Backup.ChoiceId == choice.Restore) is not { } history
                || history.End + (backups!.WithLog ? TimeSpan.FromMinutes(1) : backups.Interval) < bestEnd)
                continue;
            RestoreTarget point = new()
            {
                Cluster = history.Cluster, History = history.Number, Revision = choice.Revision,
                AllowsIncomplete = true,
            };
            long safe = new RevisionBump(all).SafeRevision;
            bestEnd = history.End;
            string until = choice.Revision > 0 ? $"revision {choice.Revision}" : RestoreTarget.Format(history.End);
            best = new BootstrapPlan($"the history of {history.Sources[^1].Backup} until {until}, as revision {safe}")
            {
                Restore = (plan, log) =>
                {
                    plan = plan with { ChooseRevision = _ => safe };
                    var state = DestinationRestore.Run(plan, target, all, point, log);
                    log.ForContext("skipped-damaged-files", state.HasSkippedFiles)
                        .Warning("the restored data ends at revision {Revision} of the old history", state.Revision);
                    if (state.AbsentVoters.Count > 0)
                    {
                        log.ForContext("members", string.Join(',', state.AbsentVoters)).Warning(
                            "the destination has no backups of some voters, which may have saved later writes");
                    }
                    return state.Member;
                },
            };
        }
        return best;
    }
}
