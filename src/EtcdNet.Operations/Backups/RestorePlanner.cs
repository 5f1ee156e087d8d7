namespace EtcdNet.Operations.Backups;

/// <summary>
/// Chooses the backup and log files for a restore, without I/O. Names show neither damage nor the revision at which a
/// log ends, so the caller reports why an attempt failed and then asks for the next choice. Every report excludes
/// something, so the choices always run out.
/// </summary>
internal sealed class RestorePlanner(BackupHistory history, RestoreTarget target)
{
    private readonly HashSet<BackupName> _excluded = [];

    // The files of each chain that are neither too late for the target nor after a damaged or missing file.
    private readonly Dictionary<BackupName, ArchiveFileName[]> _usableLogs = [];

    // Positions that attempts have reached. All members of a history have the same revision at the same index.
    private readonly List<Position> _reached = [];

    // The highest index at which a restored state was incomplete.
    private ulong? _incompleteAt;

    /// <summary>The revision that the source from <see cref="Next"/> must reach to be the best one.</summary>
    public long RevisionMin { get; private set; }

    /// <summary>The last entry before the target's time. It can be in a file that was written later.</summary>
    public ulong IndexAtTime { get; init; }

    /// <summary>Returns the best remaining source, without log files that are too late, or null.</summary>
    public RestoreSource? Next()
    {
        List<RestoreSource> sources =
        [
            .. history.Sources.Where(source => !_excluded.Contains(source.Backup))
                .Where(source => target.Time is not { } time || source.CapturedBy <= time)
                .Select(WithUsableLog),
        ];
        if (sources.Count == 0)
            return null;
        sources.Sort(NewestFirst);
        if (target.Revision > 0)
        {
            RevisionMin = target.Revision;
            return sources.Find(source => target.MayBeReachedFrom(source) && !EndsTooEarly(source));
        }
        RevisionMin = sources[0].Backup.Revision;
        // Compare logs by index and not by time, because a member that was cut off keeps saving an old state.
        ulong highest = Math.Min(HighestIndexInBackups(sources), _incompleteAt ?? ulong.MaxValue);
        RestoreSource best = sources[0];
        foreach (RestoreSource source in sources)
        {
            if (EndOf(source) > highest && !EndsTooEarly(source))
                (best, highest) = (source, EndOf(source));
        }
        return best;
    }

    /// <summary>Reports that the backup is damaged or otherwise unusable.</summary>
    public void RejectBackup(RestoreSource source) => _excluded.Add(source.Backup);

    /// <summary>Reports that the log is damaged or incomplete after the given position.</summary>
    public void RejectLog(RestoreSource source, ulong index, long revision)
    {
        ulong last = index < source.LastIndex ? index : 0;
        _usableLogs[source.Chain!] = [.. source.Log.Where(file => file.Last <= last)];
        ReportEnd(source, index, revision);
    }

    /// <summary>Reports that the log ended at a position before the target.</summary>
    public void ReportEnd(RestoreSource source, ulong index, long revision)
    {
        _reached.Add(new Position(index, revision));
        if (target.Revision > 0)
            _excluded.Add(source.Backup);
    }

    /// <summary>Reports that a state is incomplete, and returns whether another source may get further.</summary>
    public bool ReportIncomplete(RestoreSource source, ulong index)
    {
        if (index <= _incompleteAt)
            return false;
        _incompleteAt = index;
        return Next()?.Backup != source.Backup;
    }

    private static int NewestFirst(RestoreSource one, RestoreSource other)
    {
        if (one.Backup.Revision != other.Backup.Revision)
            return other.Backup.Revision.CompareTo(one.Backup.Revision);
        if (one.Backup.Time != other.Backup.Time)
            return other.Backup.Time.CompareTo(one.Backup.Time);
        return one.Backup.Sequence != other.Backup.Sequence
            ? other.Backup.Sequence.CompareTo(one.Backup.Sequence)
            : string.CompareOrdinal(one.Backup.ToString(), other.Backup.ToString());
    }

    /// <summary>Returns the end of the longest log after which the same member saved another backup.</summary>
    private static ulong HighestIndexInBackups(List<RestoreSource> newestFirst)
    {
        var newest = new Dictionary<string, BackupName>();
        ulong highest = 0;
        foreach (RestoreSource source in newestFirst)
        {
            newest.TryAdd(source.Backup.Member, source.Backup);
            if (source.Log.Count > 0 && newest[source.Backup.Member].Time > source.Log[^1].Time)
                highest = Math.Max(highest, source.LastIndex);
        }
        return highest;
    }

    /// <summary>Returns the entry at which a replay of the source stops.</summary>
    private ulong EndOf(RestoreSource source) =>
        IndexAtTime > 0 ? Math.Min(IndexAtTime, source.LastIndex) : source.LastIndex;

    private bool EndsTooEarly(RestoreSource source) =>
        source.Backup.Revision < RevisionMin
        && _reached.Exists(position => position.Index >= EndOf(source) && position.Revision < RevisionMin);

    private RestoreSource WithUsableLog(RestoreSource source)
    {
        if (source.Chain is not { } chain)
            return source;
        if (!_usableLogs.TryGetValue(chain, out ArchiveFileName[]? log))
            _usableLogs[chain] = log = [.. source.Log.Where(BeginsInTime)];
        return source with { Log = log };
    }

    private bool BeginsInTime(ArchiveFileName file) =>
        target.Time is not { } time || file.WrittenBy <= time || file.First <= IndexAtTime;

    private sealed record Position(ulong Index, long Revision);
}
