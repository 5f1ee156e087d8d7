using System.Globalization;

namespace EtcdNet.Operations.Backups;

/// <summary>The state to restore from a backup destination. The default is the latest state.</summary>
public sealed record RestoreTarget
{
    /// <summary>The revision, or 0.</summary>
    public long Revision { get; init; }

    /// <summary>
    /// The last log entry to apply, or 0. It requires <see cref="Revision"/>, and distinguishes states that have the
    /// same revision but different leases, users or roles.
    /// </summary>
    public ulong Index { get; init; }

    /// <summary>Whether the history must have no write after <see cref="Index"/>.</summary>
    public bool ExpectsLatest { get; init; }

    /// <summary>The time after which no write may be restored, or null.</summary>
    public DateTimeOffset? Time { get; init; }

    /// <summary>Whether a state is acceptable that may be older than <see cref="Time"/> or the latest state.</summary>
    public bool AllowsIncomplete { get; init; }

    /// <summary>The cluster whose files to use, or 0 for any.</summary>
    public ulong Cluster { get; init; }

    /// <summary>The <see cref="BackupHistory.Number"/> to use, or 0 for any.</summary>
    public int History { get; init; }

    /// <summary>The <see cref="BackupHistory.Id"/> to use, or 0 for any.</summary>
    public ulong HistoryId { get; init; }

    /// <summary>The member whose files to use, or empty for any.</summary>
    public string Member { get; init; } = "";

    /// <summary>Ends the error for a state that another member has restored, but these files do not reach.</summary>
    internal string Remedy => Index == 0 ? "" : "\nIf the first member was restored from other backups, copy those to "
        + "this host and use them. Keep the flags";

    /// <summary>Formats a time as RFC 3339 in UTC, in whole seconds.</summary>
    public static string Format(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    /// <summary>Rejects a restore of the latest state if the member's own destinations have later files.</summary>
    /// <param name="source">The histories to restore from, which may be an outdated copy.</param>
    /// <param name="own">The histories in the member's other destinations.</param>
    /// <exception cref="InvalidDataException">The source is outdated, or the target is ambiguous.</exception>
    public void RejectOutdated(IReadOnlyList<BackupHistory> source, IEnumerable<BackupHistory> own)
    {
        if (this is not { Revision: 0, Time: null, Member: "", AllowsIncomplete: false })
            return;
        BackupHistory history = SelectFrom(source);
        foreach (BackupHistory later in own.Where(other => other.End > history.End))
        {
            int copies = source.Count(later.HasIdOf);
            if (copies == 1 && later.HasIdOf(history) && later.FindFileBeyond(history) is { } file)
            {
                throw new InvalidDataException($"the member's own backups have {file}, which is later than these. "
                    + "Nothing was changed.\nCopy the current backups of all members into one directory, and restore "
                    + "from it. To accept an older state, also because of damaged files, add --allow-incomplete");
            }
            if (copies == 0 && History == 0 && HistoryId == 0 && later.SharesMemberWith(history))
            {
                throw new InvalidDataException("the member's own backups have a later history, from revision "
                    + $"{later.Sources[0].Backup.Revision} until {Format(later.End)}. Nothing was changed.\n"
                    + "If you need its writes, copy the current backups of all members into one directory, and "
                    + $"restore from it. Otherwise add --history {history.SelectorAmong(source)}");
            }
        }
    }

    /// <summary>Returns the only history that can contain the target, reduced to the selected member.</summary>
    /// <exception cref="InvalidDataException">No history or several histories match.</exception>
    internal BackupHistory SelectFrom(IReadOnlyList<BackupHistory> all)
    {
        if (all.Count == 0)
            throw new InvalidDataException("there are no backups named MEMBER_TIME_CLUSTER-NUMBER_REVISION.db[.gz]");
        BackupHistory[] selected =
        [
            .. all.Where(history => Cluster == 0 || history.Cluster == Cluster)
                .Where(history => History == 0 || history.Number == History)
                .Where(history => HistoryId == 0 || history.Id == HistoryId)
                .Select(history => history with
                {
                    Sources = [.. history.Sources.Where(source => IsOfMember(source.Backup))],
                    LogEnds = [.. history.LogEnds.Where(file => IsOfMember(file.Chain))],
                })
                .Where(static history => history.Sources.Count > 0),
        ];
        if (selected.Length == 0)
            throw Failure("no backup matches --cluster-id, --history and --member", all);
        if (Array.Exists(selected, history => history.Cluster != selected[0].Cluster))
            throw Failure("there are backups of several clusters; select one", selected);
        BackupHistory[] matching = Array.FindAll(selected, MayBeIn);
        if (matching.Length > 1)
            throw Failure("the cluster was restored or recreated, and its histories differ; select one", matching);
        return matching.FirstOrDefault()
            ?? selected.Where(history => AllowsIncomplete && history.End < Time).MaxBy(static history => history.End)
            ?? throw Failure(DescribeMiss(selected), selected);

        InvalidDataException Failure(string reason, IEnumerable<BackupHistory> histories) =>
            new($"{reason}:" + string.Concat(histories.Select(history => Describe(history, all))) + Remedy);
    }

    /// <summary>Returns whether the names allow a backup and its log to reach <see cref="Revision"/>.</summary>
    internal bool MayBeReachedFrom(RestoreSource source) =>
        source.Backup.Revision == Revision
        || (source.Backup.Revision < Revision && source.Log.Count > 0 && source.LastIndex >= Index);

    private static string Describe(BackupHistory history, IReadOnlyList<BackupHistory> all)
    {
        string members = string.Join(", ", history.Sources.Select(static source => source.Backup.Member).Distinct());
        // The files of a temporary rollback to 0.1.0 begin last too, but the history before them continues afterwards.
        bool isNewest = history.Number > 1 && !all.Any(other => other.Cluster == history.Cluster
            && (other.Number > history.Number || other.LastBackupTime > history.LastBackupTime));
        return $"\n  --cluster-id {history.Cluster:x} --history {history.SelectorAmong(all)}: {Format(history.Start)} "
            + $"to {Format(history.End)}, from revision {history.Sources[0].Backup.Revision}, members {members}"
            + (isNewest ? " (began last)" : "");
    }

    private bool IsOfMember(BackupName backup) => Member.Length == 0 || backup.IsOf(Member);

    private bool MayBeIn(BackupHistory history) => Time is { } time
        ? time >= history.Start && time <= history.End
        : Revision == 0 || history.Sources.Any(MayBeReachedFrom);

    private string DescribeMiss(BackupHistory[] histories)
    {
        if (Time is not { } time)
            return $"no backup has revision {Revision}, and no earlier backup has a log that can reach it";
        if (Array.TrueForAll(histories, history => time < history.Start))
            return $"{Format(time)} is before the earliest time that can be restored";
        string place = Array.TrueForAll(histories, history => time > history.End)
            ? "after the last backup or log file"
            : "between two histories of the cluster";
        return $"{Format(time)} is {place}. After a recent write, wait 15 seconds and repeat the command. Otherwise "
            + "use the backups of another member, or add --allow-incomplete to accept the last state before that time "
            + "and lose any writes after it";
    }
}
