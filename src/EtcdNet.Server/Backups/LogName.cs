using System.Globalization;
using System.Text.RegularExpressions;

namespace EtcdNet.Server.Backups;

/// <summary>
/// Name of a piece of the log: <c>BACKUP.FIRST-LAST_20261220T031510Z-AFTER.log</c>, with the name of the backup that the chain began with. Pieces of one
/// chain follow each other without a gap, and are in the order of entries by their names.
/// </summary>
/// <param name="Chain">The backup that the chain began with. Later ones are on the same chain until another begins.</param>
/// <param name="First">Its first entry.</param>
/// <param name="Last">Its last entry.</param>
/// <param name="Time">When it was written; whole seconds, and never before that of the piece before.</param>
/// <param name="After">Sequence of the newest backup that had begun when it was written.</param>
public sealed partial record LogName(BackupName Chain, ulong First, ulong Last, DateTimeOffset Time, long After)
{
    /// <summary>Reads a name; null for a file that is something else.</summary>
    public static LogName? Parse(string fileName)
    {
        Match match = Pattern().Match(fileName);
        return match.Success && BackupName.Parse(match.Groups["chain"].Value + ".db") is { } chain
            && TryParse(match.Groups["first"], out ulong first) && TryParse(match.Groups["last"], out ulong last) && last >= first
            && BackupName.TryParseTime(match.Groups["time"].ValueSpan, out DateTimeOffset time)
            && BackupName.TryParseNumber(match.Groups["after"], out long after)
                ? new LogName(chain, first, last, time, after)
                : null;
    }

    /// <summary>
    /// The files of the chain that continues a backup, in order. That is the chain that the backup started, or else
    /// the newest earlier chain, preferably one that was written to after the backup began. Other chains can have the
    /// same indexes: they belong to a restored cluster with the same ID, or were started by a backup that failed.
    /// </summary>
    public static IReadOnlyList<LogName> Behind(BackupName backup, IEnumerable<string> files)
    {
        LogName[] pieces = [.. new BackupOwner(backup.Member, backup.Cluster).PiecesIn(files).Where(piece => piece.Chain.Sequence <= backup.Sequence)];
        LogName? chosen = pieces.LastOrDefault(piece => piece.Chain == backup)
            ?? pieces.LastOrDefault(piece => piece.IsOf(backup, index: 0) && piece.Chain.Time <= backup.Time)
            ?? pieces.LastOrDefault();
        return [.. pieces.Where(piece => piece.Chain == chosen!.Chain)];
    }

    /// <summary>
    /// Whether this can go on from a backup. What is not in the backup was copied after it; a piece that was there before is of a cluster of the same
    /// name, with other entries at the same indexes. Number and time have to agree: the backup may have been put here from another place.
    /// </summary>
    /// <param name="backup">The backup.</param>
    /// <param name="index">The last entry in it.</param>
    public bool IsOf(BackupName backup, ulong index) => Last <= index || (After >= backup.Sequence && Time >= backup.Time);

    /// <summary>Whether a restore of the backup can need this file: same chain, and written after it began.</summary>
    internal bool IsNeededBy(BackupName backup) => backup.Sequence >= Chain.Sequence && backup.Sequence <= After;

    /// <summary>The file's name.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Chain.ToString()[..^".db".Length]}.{First:d20}-{Last:d20}_{BackupName.Format(Time)}-{After}.log");

    private static bool TryParse(Group group, out ulong index) => ulong.TryParse(group.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture, out index);

    [GeneratedRegex("^(?<chain>.+)[.](?<first>[0-9]{20})-(?<last>[0-9]{20})_(?<time>[0-9TZ]+)-(?<after>[0-9]+)[.]log$", RegexOptions.CultureInvariant)]
    private static partial Regex Pattern();
}
