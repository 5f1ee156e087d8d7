using System.Globalization;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.Runtime;

namespace EtcdNet.Cli.Commands;

/// <summary>The flags and the output of a restore or revert from a directory or a bucket.</summary>
internal static class LocationRestore
{
    /// <summary>The flags that apply only to a location.</summary>
    public static Flag[] Flags =>
    [
        Command.Flag("to-time", FlagKind.Text, "",
            "Restore the state at this time, such as 2026-12-20T03:15:00Z or \"5 minutes ago\"."),
        Command.Switch("allow-incomplete",
            "Accept an older state if the backups do not prove that they cover the time, or have lost later writes."),
        Command.Flag("to-index", FlagKind.UInt, "0",
            "With --to-revision: the last log entry to apply, as printed by the restore of the first member."),
        Command.Flag("cluster-id", FlagKind.Text, "", "Use only the backups of this cluster (see snapshot list)."),
        Command.Flag("history", FlagKind.Text, "0", "Use only the history with this number or ID (see snapshot list)."),
        Command.Flag("member", FlagKind.Text, "", "Use only the backups of the member with this name."),
        .. BackupLocation.Flags,
    ];

    /// <summary>Reads the target. Returns null if the command names a file.</summary>
    /// <exception cref="ConfigurationException">The flags are invalid or conflict.</exception>
    public static RestoreTarget? ReadTarget(FlagValues flags, string source)
    {
        long index = flags.IsGiven("to-index") ? flags.Integer("to-index") : 0;
        bool expectsLatest = flags.IsGiven("expect-latest") && flags.Bool("expect-latest");
        if (expectsLatest && index == 0)
            throw Invalid("--expect-latest requires --to-index; omit it to restore the first member");
        if (!BackupLocation.IsLocation(source))
        {
            if (Array.Find(Flags, flag => flags.IsGiven(flag.Name)) is { } given)
                throw Invalid($"--{given.Name} requires an existing directory or s3://BUCKET/PREFIX, not {source}");
            return null;
        }
        long revision = flags.Integer("to-revision");
        // An empty shell variable must not turn a point-in-time restore into a restore of the latest state.
        if (flags.IsGiven("to-revision") && revision <= 0)
            throw Invalid("--to-revision must be at least 1; omit it to restore the latest state");
        if (revision > 0 && flags.IsGiven("to-time"))
            throw Invalid("--to-revision and --to-time cannot be combined");
        if (index > 0 && revision == 0)
            throw Invalid("--to-index requires --to-revision");
        if (flags.IsGiven("skip-hash-check") && flags.Bool("skip-hash-check"))
            throw Invalid("--skip-hash-check requires a file; backups in a directory or bucket are always verified");
        (int number, ulong id) = ParseHistory(flags.Text("history"));
        return new RestoreTarget
        {
            Revision = revision,
            Index = (ulong)index,
            ExpectsLatest = expectsLatest,
            Time = flags.IsGiven("to-time")
                ? RestoreTime.Parse(flags.Text("to-time"), WallClock.Now(), TimeZoneInfo.Local)
                : null,
            Cluster = ParseCluster(flags.Text("cluster-id")),
            History = number,
            HistoryId = id,
            Member = flags.Text("member"),
            AllowsIncomplete = flags.Bool("allow-incomplete"),
        };
    }

    /// <summary>Prints what was restored, and the flags that give the other members exactly the same state.</summary>
    public static void Report(
        TextWriter output, RestoreTarget target, RestoredState state, IReadOnlyList<BackupHistory> histories)
    {
        BackupHistory history = state.History;
        output.WriteLine($"Restored revision {state.Revision} from {state.Source.Backup}.");
        Describe(output, target, state, histories);
        if (state.Revision <= 1)
            output.WriteLine("Warning: this state has no keys, because it was saved before the first write.");
        RestoreBump.Report(output, state.Member);
        output.WriteLine($"Restore the other members with: --cluster-id {history.Cluster:x} "
            + $"--history {history.SelectorAmong(histories)} --to-revision {state.Revision} --to-index {state.Index}"
            + (state.IsLatest ? " --expect-latest" : "")
            + $" --bump-revision {state.Member.Bump}" + (state.Member.Bump > 0 ? " --mark-compacted" : ""));
    }

    /// <summary>Prints how the state that was found may differ from the requested one.</summary>
    public static void Describe(
        TextWriter output, RestoreTarget target, RestoredState state, IReadOnlyList<BackupHistory> histories)
    {
        RestoreSource source = state.Source;
        if (target.Revision == 0)
        {
            DateTimeOffset saved = source.SavedAt(state.Index);
            output.WriteLine($"This state was saved at {RestoreTarget.Format(saved)} by the clock of "
                + $"{source.Backup.Member}.");
            if (target.Time is { } time)
            {
                double seconds = Math.Max(1, Math.Ceiling(WallClock.Between(saved, time).TotalSeconds));
                output.WriteLine($"Precision: no write after {RestoreTarget.Format(time)} is included. "
                    + (state.IsComplete
                        ? "Every write until one second before it is included."
                        : $"Writes of the {seconds}s before it may be missing, or more if the member or its archive "
                            + "was lagging."));
            }
            if (!state.IsComplete && (state.HasSkippedFiles || target.Time is null))
                output.WriteLine("Warning: damaged or missing files were skipped, and may have had later writes.");
        }
        BackupHistory history = state.History;
        if (histories.Any(other => other.Cluster == history.Cluster && other.Number > history.Number
            && other.LastBackupTime >= history.LastBackupTime))
            output.WriteLine("The cluster was restored or recreated after this history; later histories are not used.");
    }

    private static (int Number, ulong Id) ParseHistory(string text)
    {
        const int IdDigits = 16;
        if (text.Length == IdDigits
            && ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id))
        {
            return (0, id);
        }
        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number)
            ? (number, 0ul)
            : throw Invalid($"--history must be a number or an ID as snapshot list shows it (set to \"{text}\")");
    }

    private static ulong ParseCluster(string text)
    {
        if (text.Length == 0)
            return 0;
        bool isValid = ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id);
        return isValid && id > 0
            ? id
            : throw Invalid($"--cluster-id must be a hexadecimal ID as snapshot list shows it (set to \"{text}\")");
    }

    private static ConfigurationException Invalid(string message) => new(message, exitCode: 2);
}
