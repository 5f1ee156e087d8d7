namespace EtcdNet.Operations.Backups;

/// <summary>
/// Compares the revision of a restore with those that its location has seen. A client that cached a revision does not
/// notice when a restored cluster uses the same revision for other data.
/// </summary>
/// <param name="histories">All histories in the location, because a restore can change the cluster ID.</param>
public sealed class RevisionBump(IReadOnlyList<BackupHistory> histories)
{
    // Allows for writes after the last file of the location.
    private const long Margin = 1_000_000_000;

    private readonly RestoreSource[] _sources = [.. histories.SelectMany(static history => history.Sources)];

    /// <summary>
    /// A revision at least one billion above all in the location. It is rounded, so that a few more files rarely change
    /// it.
    /// </summary>
    public long SafeRevision => ((HighestPossible() / Margin) + 2) * Margin;

    /// <summary>Returns the revision that clients may have seen if a restore does not stay clear of it, or 0.</summary>
    /// <param name="revision">The revision after the bump.</param>
    /// <param name="bump">The bump, or 0.</param>
    public long FindReuse(long revision, long bump)
    {
        // A bump allows for unsaved writes. It is too small if the location shows that they could use up most of it.
        long highest = bump > 0
            ? HighestPossible()
            : _sources.Select(static source => source.Backup.Revision).DefaultIfEmpty().Max();
        return highest > revision - (Math.Min(bump, Margin) / 2) ? highest : 0;
    }

    // Of the backups that share a chain, the last one gives the closest bound.
    private long HighestPossible() => _sources.GroupBy(static source => source.Chain ?? source.Backup)
        .Select(static chain => Bound(chain.Last()))
        .DefaultIfEmpty().Max();

    /// <summary>Each entry that was archived after a backup began adds at most one revision.</summary>
    private static long Bound(RestoreSource source)
    {
        ArchiveFileName? first = source.Log.FirstOrDefault(file => file.After >= source.Backup.Sequence);
        UInt128 entries = first is null ? 0 : (UInt128)source.LastIndex - first.First + 1;
        return (long)UInt128.Min(entries + (ulong)source.Backup.Revision, long.MaxValue / 2);
    }
}
