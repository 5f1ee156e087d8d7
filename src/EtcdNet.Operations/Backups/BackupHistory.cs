namespace EtcdNet.Operations.Backups;

/// <summary>
/// The backups of a cluster between two bootstraps. A restored cluster can keep its ID and reuse revisions for other
/// writes, so files of different histories must never replace each other.
/// </summary>
/// <remarks>
/// Files with different IDs belong to different histories. Among files with the same ID or without one, a decrease of
/// the revision or the log index shows that the cluster was restored by an older version or from a copy of its disk.
/// </remarks>
/// <param name="Cluster">The cluster ID.</param>
/// <param name="Number">Numbers the histories of the cluster at one location, oldest first and starting at 1.</param>
/// <param name="Sources">The backups of all members, oldest first. Never empty.</param>
public sealed record BackupHistory(ulong Cluster, int Number, IReadOnlyList<RestoreSource> Sources)
{
    // How far a member may be behind the others, including the offset of its clock, without appearing to be restored.
    private static readonly TimeSpan s_lagMax = TimeSpan.FromMinutes(1);

    /// <summary>The ID in the file names, or 0 if they have none.</summary>
    public ulong Id => Sources[0].Backup.History;

    /// <summary>The earliest time that can be restored.</summary>
    public DateTimeOffset Start => Sources.Min(static source => source.CapturedBy);

    /// <summary>The latest time that can be restored.</summary>
    public DateTimeOffset End => Sources.Max(static source => source.End);

    /// <summary>The time of the newest backup.</summary>
    public DateTimeOffset LastBackupTime => Sources[^1].Backup.Time;

    /// <summary>The last file of each chain of the history, including chains whose backups are gone.</summary>
    internal IReadOnlyList<ArchiveFileName> LogEnds { get; init; } = [];

    /// <summary>Finds the histories in a listing, from the file names only. Other files are ignored.</summary>
    public static IReadOnlyList<BackupHistory> In(IReadOnlyList<string> files)
    {
        ILookup<string, ArchiveFileName[]> chains = files.Select(ArchiveFileName.Parse).OfType<ArchiveFileName>()
            .GroupBy(static file => file.Chain)
            .ToLookup(static chain => OwnerOf(chain.Key), static chain => Sorted(chain));
        List<BackupName> backups = [.. files.Select(BackupName.Parse).OfType<BackupName>()];
        backups.Sort(Compare);
        List<RestoreSource> sources =
            [.. backups.GroupBy(OwnerOf).SelectMany(owned => SourcesOf([.. owned], [.. chains[owned.Key]]))];
        sources.Sort(static (one, other) => Compare(one.Backup, other.Backup));
        BackupHistory[] all =
            [.. sources.GroupBy(static source => $"{source.Backup.Cluster:x}").SelectMany(OfCluster)];
        ArchiveFileName[] ends = [.. chains.SelectMany(static owned => owned).Select(static chain => chain[^1])];
        return Array.ConvertAll(all, history => history with
        {
            // If histories share an ID, the names do not show to which one a chain without a backup belongs.
            LogEnds = all.Count(other => other.Cluster == history.Cluster && other.Id == history.Id) > 1 ? []
                : Array.FindAll(ends, file => file.Chain.Cluster == history.Cluster && file.Chain.History == history.Id
                    && (history.Id != 0 || file.Time >= history.LastBackupTime)),
        });
    }

    /// <summary>
    /// Returns the value of <c>--history</c> that selects this history among others. That is its ID if it is unique,
    /// because numbers differ between destinations and change when a history is deleted.
    /// </summary>
    public string SelectorAmong(IEnumerable<BackupHistory> all) =>
        Id != 0 && all.Count(other => other.Cluster == Cluster && other.Id == Id) == 1 ? $"{Id:x16}" : $"{Number}";

    /// <summary>Returns whether the file names of another history have the same cluster and history IDs.</summary>
    internal bool HasIdOf(BackupHistory other) => Cluster == other.Cluster && Id == other.Id;

    /// <summary>Returns whether a member name is in both histories. A restore can change the cluster ID.</summary>
    internal bool SharesMemberWith(BackupHistory other) => Sources.Select(static source => source.Backup.Member)
        .Intersect(other.Sources.Select(static source => source.Backup.Member)).Any();

    /// <summary>Returns a file whose name shows a later state than all files of a copy of this history.</summary>
    internal string? FindFileBeyond(BackupHistory copy) =>
        copy.Sources.Max(static source => source.LastIndex) is > 0 and var index
            ? FindFileAfter(index, long.MaxValue) // The names do not show which revision a log reaches.
            : FindFileAfter(ulong.MaxValue, copy.Sources.Max(static source => source.Backup.Revision));

    /// <summary>Returns a file whose name shows that the history continued after a state, or null.</summary>
    internal string? FindFileAfter(ulong index, long revision) =>
        Sources.LastOrDefault(source => source.Backup.Revision > revision)?.Backup.ToString()
        ?? Sources.SelectMany(static source => source.Log.TakeLast(1)).Concat(LogEnds)
            .FirstOrDefault(file => file.Last > index)?.ToString();

    /// <summary>
    /// Like <see cref="FindFileAfter"/>, but reads the later entries and ignores those without an effect. Members that
    /// stop one after another differ by such entries, because of the elections.
    /// </summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    internal async Task<string?> FindWriteAfterAsync(ulong index, long revision, IBackupTarget target)
    {
        ArchiveFileName[] later =
        [
            .. Sources.DistinctBy(static source => source.Chain).SelectMany(static source => source.Log)
                .Concat(LogEnds).Where(file => file.Last > index).OrderBy(static file => file.First),
        ];
        foreach (ArchiveFileName name in later)
        {
            if (name.First > index + 1 || name.Last <= index
                || await ArchiveFiles.ReadAsync(target, name, CancellationToken.None).ConfigureAwait(false)
                    is not { } file)
                continue;
            if (file.Entries.Any(entry => entry.Index > index && !TimeCoverage.HasNoEffect(entry)))
                return name.ToString();
            index = name.Last;
        }
        return FindFileAfter(index, revision);
    }

    private static string OwnerOf(BackupName backup) => $"{backup.Writer}_{backup.Cluster:x}";

    private static IEnumerable<BackupHistory> OfCluster(IEnumerable<RestoreSource> sources)
    {
        RestoreSource[][] groups =
            [.. sources.GroupBy(static source => source.Backup.History).Select(static group => group.ToArray())];
        BackupName[] starts = [.. groups.Select(static group => group[0].Backup)];
        // A member that is rolled back writes names without an ID again. They do not continue the files without an ID
        // from before the history that it belongs to.
        List<List<RestoreSource>> histories =
            [.. groups.SelectMany(group => Split(group, group[0].Backup.History == 0 ? starts : []))];
        histories.Sort(static (one, other) => Compare(one[0].Backup, other[0].Backup));
        return histories.Select(static (history, i) => new BackupHistory(history[0].Backup.Cluster, i + 1, history));
    }

    // Sequence numbers are not comparable between members, and a release that cannot see compressed backups reuses
    // their numbers. The time therefore comes first. Histories that begin within one second both start at number 1,
    // and the later one continues above the revisions of the earlier one.
    private static int Compare(BackupName one, BackupName other)
    {
        int order = (one.Time, one.Sequence, one.Revision).CompareTo((other.Time, other.Sequence, other.Revision));
        return order != 0 ? order : string.CompareOrdinal(one.ToString(), other.ToString());
    }

    private static ArchiveFileName[] Sorted(IEnumerable<ArchiveFileName> chain)
    {
        ArchiveFileName[] files = [.. chain];
        Array.Sort(files, ArchiveFileName.Compare);
        return files;
    }

    /// <summary>Pairs each backup of one member with its chain.</summary>
    private static IEnumerable<RestoreSource> SourcesOf(BackupName[] backups, ArchiveFileName[][] chains)
    {
        for (int i = 0; i < backups.Length; i++)
        {
            BackupName backup = backups[i], start = backup.AsChain();
            DateTimeOffset captured = backup.Time + BackupName.CaptureDelayMax;
            // A member saves one backup at a time, and starts a chain only after it has captured the state.
            if (i + 1 < backups.Length && backups[i + 1].Sequence > backup.Sequence)
                captured = Earlier(captured, backups[i + 1].Time.AddSeconds(1));
            if (Array.Find(chains, chain => chain[0].Chain == start) is { } own)
            {
                yield return new RestoreSource(backup, own, Earlier(captured, own[0].WrittenBy));
                continue;
            }
            // If several chains were being written, clusters with the same ID shared the destination, and the names do
            // not show which chain belongs to the backup.
            ArchiveFileName[][] active = Array.FindAll(chains, chain =>
                chain[0].Chain.Sequence <= backup.Sequence && chain[0].Chain.Time <= backup.Time
                && chain[^1].IsOf(backup, index: 0));
            yield return new RestoreSource(backup, active.Length == 1 ? active[0] : [], captured);
        }
    }

    private static DateTimeOffset Earlier(DateTimeOffset one, DateTimeOffset other) => one < other ? one : other;

    /// <summary>Starts a new history wherever the revision or the log index decreases, and at each boundary.</summary>
    private static List<List<RestoreSource>> Split(RestoreSource[] sources, BackupName[] boundaries)
    {
        var histories = new List<List<RestoreSource>>();
        var members = new Dictionary<string, MemberPosition>();
        foreach (RestoreSource source in sources)
        {
            MemberPosition? previous = members.GetValueOrDefault(source.Backup.Member);
            List<RestoreSource> history;
            if (previous is not null && source.Chain is not null && source.Chain == previous.Chain)
            {
                history = previous.History;
            }
            else
            {
                if (histories.Count == 0 || IsBehind(source, previous, histories[^1], sources)
                    || Array.Exists(boundaries, boundary =>
                        Compare(histories[^1][^1].Backup, boundary) < 0 && Compare(boundary, source.Backup) < 0))
                {
                    histories.Add([]);
                }
                history = histories[^1];
            }
            history.Add(source);
            MemberPosition? kept = previous?.History == history ? previous : null;
            members[source.Backup.Member] = new MemberPosition(
                history, source.Backup.Revision, source.Chain ?? kept?.Chain,
                Math.Max(source.LastIndex, kept?.Index ?? 0));
        }
        return histories;
    }

    private static bool IsBehind(
        RestoreSource source, MemberPosition? previous, List<RestoreSource> history, IEnumerable<RestoreSource> all)
    {
        ArchiveFileName? first = source.Log.Count > 0 ? source.Log[0] : null;
        if (previous is not null && previous.History == history)
            return source.Backup.Revision < previous.Revision || first?.Last < previous.Index;
        // Every file of a chain ends at or after the member's index when the chain started, even if retention has
        // removed the backup that started it. The end of a chain is weaker evidence: a backlog is archived with the
        // current time and sequence number, so the chain may end before the backup. A low end therefore counts only if
        // archiving continued from this backup into a later one, or if the revisions disagree too, which happens when
        // two clusters with the same ID run concurrently.
        bool mayHavePassedBackup = first is not null && source.Log[^1].After > source.Backup.Sequence;
        bool hasPassedBackup =
            source.Log.Any(file => file.After >= source.Backup.Sequence && file.After < source.Log[^1].After);
        return history.Exists(other =>
            (other.CapturedBy + s_lagMax <= source.Backup.Time && other.Backup.Revision > source.Backup.Revision)
            || (first is not null && WasAhead(other, first.Last, first.Chain.Time))
            || (mayHavePassedBackup && WasAhead(other, source.LastIndex, source.Backup.Time)
                && (hasPassedBackup || all.Any(later => later.Chain == other.Chain
                    && (Trails(later.Backup, source.Backup) || Trails(later.Backup, source.Log[0].Chain))))));
    }

    /// <summary>Returns whether a backup has a lower revision than one that was captured well before it.</summary>
    private static bool Trails(BackupName backup, BackupName earlier) =>
        backup.Revision < earlier.Revision && earlier.Time + BackupName.CaptureDelayMax + s_lagMax <= backup.Time;

    /// <summary>Returns whether a source had archived entries beyond an index well before the given time.</summary>
    private static bool WasAhead(RestoreSource source, ulong index, DateTimeOffset time) =>
        source.Log.Any(file => file.WrittenBy + s_lagMax <= time && file.Last > index);

    private sealed record MemberPosition(List<RestoreSource> History, long Revision, BackupName? Chain, ulong Index);
}
