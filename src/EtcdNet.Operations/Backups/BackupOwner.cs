namespace EtcdNet.Operations.Backups;

/// <summary>
/// Identifies the member, cluster and history that backups belong to, for numbering, retention and log archiving.
/// Clusters may share a destination and member names; files of other clusters are never touched.
/// </summary>
public sealed class BackupOwner(string member, ulong cluster)
{
    /// <summary>The member name, as it appears in file names.</summary>
    public string Member { get; } = BackupName.Clean(member);

    /// <summary>The cluster ID.</summary>
    public ulong Cluster => cluster;

    /// <summary>The <see cref="BackupName.History"/>. It must not change once a schedule or archive has run.</summary>
    public ulong History { get; internal set; }

    /// <summary>Returns the owner of a backup.</summary>
    public static BackupOwner Of(BackupName backup) => new(backup.Member, backup.Cluster) { History = backup.History };

    /// <summary>Creates the name of a backup that starts now.</summary>
    public BackupName NewName(DateTimeOffset now, long revision, long sequence) =>
        new(Member, BackupName.WholeSeconds(now), Cluster, sequence, revision) { History = History };

    /// <summary>
    /// Returns this member's backups in a listing, oldest first. A compressed copy of a listed backup is omitted, so
    /// that the backup does not count twice toward the retention.
    /// </summary>
    public IReadOnlyList<BackupName> BackupsIn(IEnumerable<string> files)
    {
        List<BackupName> owned = [.. files.Select(BackupName.Parse).OfType<BackupName>().Where(Owns)];
        HashSet<BackupName> listed = [.. owned];
        owned.RemoveAll(backup => backup.IsCompressed && listed.Contains(backup.AsChain()));
        return [.. owned.OrderBy(static backup => backup.Sequence)];
    }

    /// <summary>Returns this member's archived log files in a listing, ordered by chain and then by index.</summary>
    public IReadOnlyList<ArchiveFileName> SegmentsIn(IEnumerable<string> files) =>
        [.. files.Select(ArchiveFileName.Parse).OfType<ArchiveFileName>().Where(piece => Owns(piece.Chain)).OrderBy(static piece => (piece.Chain.Sequence, piece.Last))];

    /// <summary>Returns the IDs of other clusters that have files in a listing under the same member name.</summary>
    public IReadOnlyList<ulong> OthersIn(IEnumerable<string> files) =>
        [.. files.Select(BackupName.OfFile).OfType<BackupName>().Where(name => name.IsOf(Member) && name.Cluster != Cluster).Select(static name => name.Cluster).Distinct()];

    /// <summary>Returns the sequence number of the next backup.</summary>
    public long NextSequence(IReadOnlyCollection<string> files) =>
        1 + BackupsIn(files).Select(static backup => backup.Sequence).Concat(SegmentsIn(files).Select(static piece => piece.After)).DefaultIfEmpty().Max();

    /// <summary>Returns whether this member saved the backup in this history.</summary>
    public bool Owns(BackupName backup) =>
        backup.Member == Member && backup.Cluster == Cluster && backup.History == History;
}
