using System.Globalization;
using System.Text.RegularExpressions;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// The name of an archived log file: <c>BACKUP.FIRST-LAST_20261220T031510Z-AFTER.log</c>, where BACKUP names its chain.
/// A chain is a run of files that continues a backup without a gap. Its file names sort in index order.
/// </summary>
/// <param name="Chain">The backup that started the chain. Later backups use the same chain while it has no gap.</param>
/// <param name="First">The index of the first entry.</param>
/// <param name="Last">The index of the last entry.</param>
/// <param name="Time">When the file was written, in whole seconds. Never earlier than the previous file.</param>
/// <param name="After">The sequence number of the newest backup that had started when the file was written.</param>
public sealed partial record ArchiveFileName(BackupName Chain, ulong First, ulong Last, DateTimeOffset Time, long After)
{
    /// <summary>A time, on the member's clock, before which all entries in the file were applied.</summary>
    public DateTimeOffset WrittenBy => Time.AddSeconds(1);

    /// <summary>Identifies the file's <see cref="LogSpan"/>.</summary>
    internal (BackupName Chain, long After) Span => (Chain, After);

    /// <summary>Parses a file name. Returns null if the file is not an archived log file.</summary>
    public static ArchiveFileName? Parse(string fileName)
    {
        Match match = Pattern().Match(fileName);
        return match.Success && BackupName.Parse(match.Groups["chain"].Value + ".db") is { } chain
            && TryParse(match.Groups["first"], out ulong first) && TryParse(match.Groups["last"], out ulong last) && last >= first
            && BackupName.TryParseTime(match.Groups["time"].ValueSpan, out DateTimeOffset time)
            && BackupName.TryParseNumber(match.Groups["after"], out long after)
                ? new ArchiveFileName(chain, first, last, time, after)
                : null;
    }

    /// <summary>
    /// The files of the chain that continues a backup, in order. That is the chain that the backup started, or else
    /// the newest earlier chain, preferably one that was written to after the backup began. Other chains can have the
    /// same indexes: they belong to a restored cluster with the same ID, or were started by a backup that failed.
    /// </summary>
    public static IReadOnlyList<ArchiveFileName> Behind(BackupName backup, IEnumerable<string> files)
    {
        ArchiveFileName[] pieces =
            [.. BackupOwner.Of(backup).SegmentsIn(files).Where(piece => piece.Chain.Sequence <= backup.Sequence)];
        ArchiveFileName? chosen = pieces.LastOrDefault(piece => piece.Chain == backup.AsChain())
            ?? pieces.LastOrDefault(piece => piece.IsOf(backup, index: 0) && piece.Chain.Time <= backup.Time)
            ?? pieces.LastOrDefault();
        return [.. pieces.Where(piece => piece.Chain == chosen!.Chain)];
    }

    /// <summary>
    /// Returns whether this file can continue a backup. Entries that the backup lacks must have been archived after it
    /// started; an earlier file with such indexes belongs to another cluster with the same ID. Both the sequence number
    /// and the time are checked, because the backup may have been copied from another destination.
    /// </summary>
    /// <param name="backup">The backup.</param>
    /// <param name="index">The last index in the backup.</param>
    public bool IsOf(BackupName backup, ulong index) => Last <= index || (After >= backup.Sequence && Time >= backup.Time);

    /// <summary>
    /// Whether a restore of the backup can need this file: the backup is not older than the file's chain, and the file
    /// was written after the backup began.
    /// </summary>
    internal bool IsNeededBy(BackupName backup) => backup.Sequence >= Chain.Sequence && backup.Sequence <= After;

    /// <summary>Orders the files of a chain by their last entry, and then by name.</summary>
    internal static int Compare(ArchiveFileName one, ArchiveFileName other) => one.Last != other.Last
        ? one.Last.CompareTo(other.Last)
        : string.CompareOrdinal(one.ToString(), other.ToString());

    /// <summary>Formats the file name.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Chain.ToString()[..^".db".Length]}.{First:d20}-{Last:d20}_{BackupName.Format(Time)}-{After}.log");

    private static bool TryParse(Group group, out ulong index) => ulong.TryParse(group.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture, out index);

    [GeneratedRegex("^(?<chain>.+)[.](?<first>[0-9]{20})-(?<last>[0-9]{20})_(?<time>[0-9TZ]+)-(?<after>[0-9]+)[.]log$", RegexOptions.CultureInvariant)]
    private static partial Regex Pattern();
}
