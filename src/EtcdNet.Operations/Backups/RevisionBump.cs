namespace EtcdNet.Operations.Backups;

/// <summary>
/// Chooses the revision at which a restore or recovery continues, given those that the backups have seen. A client that
/// cached a revision does not notice when a restored cluster uses the same revision for other data.
/// </summary>
/// <param name="histories">All histories in the location, because a restore can change the cluster ID.</param>
public sealed class RevisionBump(IReadOnlyList<BackupHistory> histories)
{
    /// <summary>The default bump. It allows for the writes that were lost without a trace.</summary>
    public const long Margin = 1_000_000_000;

    private readonly RestoreSource[] _sources = [.. histories.SelectMany(static history => history.Sources)];

    /// <summary>
    /// A revision at least one billion above all in the location. It is rounded, so that a few more files rarely change
    /// it.
    /// </summary>
    public long SafeRevision => ((HighestPossible() / Margin) + 2) * Margin;

    /// <summary>Returns the revision after the default bump, or a higher one if that has been used.</summary>
    public long After(long revision) => FindReuse(revision + Margin, Margin) == 0 ? revision + Margin : SafeRevision;

    /// <summary>
    /// Returns the revision at which a restored member continues. Its peers may already run from the same restore, and
    /// their backups must not make it choose another revision than they did.
    /// </summary>
    /// <param name="revision">The restored revision.</param>
    /// <param name="peers">The names of the other members.</param>
    /// <param name="isFile">Whether the source is a file, whose restore tells the other members nothing.</param>
    public long ForRestore(long revision, IReadOnlyCollection<string> peers, bool isFile)
    {
        // A member that has lost its own backups may have been in the peers' history, which is then an earlier restore.
        // If that is from a file, the peers notice it themselves.
        if (!isFile && Array.TrueForAll(_sources, IsOfPeer))
            return Choose(this);
        var all = _sources.GroupBy(static source => source.Backup.History);
        foreach (IGrouping<ulong, RestoreSource> history in all.Where(sources => sources.All(IsOfPeer)))
        {
            long theirs = Choose(new RevisionBump([.. histories.Where(other => other.Id != history.Key)]));
            if (history.Min(static source => source.Backup.Revision) - theirs is >= 0 and < Margin / 2)
                return theirs;
        }
        return Choose(this);

        bool IsOfPeer(RestoreSource source) => peers.Any(source.Backup.IsOf);

        long Choose(RevisionBump seen) =>
            isFile ? seen.After(revision) : Math.Max(seen.SafeRevision, revision + Margin);
    }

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
