using System.Globalization;
using System.Text.RegularExpressions;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// The file name of a backup: <c>MEMBER[.hHISTORY]_20261220T031500Z_CLUSTER-SEQUENCE_REVISION.db[.gz]</c>.
/// </summary>
/// <remarks>
/// EtcdNet 0.1.0 reads the history as part of the member name. After a rollback it therefore restores these files, and
/// never deletes them.
/// </remarks>
/// <param name="Member">The member name, with characters that are unsafe in file names replaced.</param>
/// <param name="Time">The start time, in whole seconds. Clocks can change, so it does not define the order.</param>
/// <param name="Cluster">The cluster ID.</param>
/// <param name="Sequence">Numbers a member's backups of one history at one destination, starting at 1.</param>
/// <param name="Revision">The latest revision in the backup.</param>
public sealed partial record BackupName(string Member, DateTimeOffset Time, ulong Cluster, long Sequence, long Revision)
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";
    private const string GzipSuffix = ".gz";

    /// <summary>Whether the file is compressed with gzip.</summary>
    public bool IsCompressed { get; init; }

    /// <summary>The ID of the history, or 0 if the history began before it had one.</summary>
    public ulong History { get; init; }

    /// <summary>The ID by which an operator names the history, which may have no ID of its own.</summary>
    internal ulong ChoiceId => History != 0 ? History : Cluster;

    /// <summary>The part of the file name before the time.</summary>
    public string Writer => History == 0 ? Member : $"{Member}.h{History:x16}";

    /// <summary>The longest that a backup's state is captured after its <see cref="Time"/>.</summary>
    internal static TimeSpan CaptureDelayMax => TimeSpan.FromMinutes(1);

    /// <summary>Parses a file name. Returns null if the file is not a backup.</summary>
    public static BackupName? Parse(string fileName)
    {
        if (fileName.EndsWith(".db" + GzipSuffix, StringComparison.Ordinal))
            return Parse(fileName[..^GzipSuffix.Length]) is { } plain ? plain with { IsCompressed = true } : null;
        Match match = Pattern().Match(fileName);
        return match.Success && TryParseTime(match.Groups["time"].ValueSpan, out DateTimeOffset time)
            && TryParseNumber(match.Groups["sequence"], out long sequence) && TryParseNumber(match.Groups["revision"], out long revision)
                ? new(match.Groups["member"].Value, time, ParseId(match.Groups["cluster"]), sequence, revision)
                {
                    History = ParseId(match.Groups["history"]),
                }
                : null;
    }

    /// <summary>
    /// Returns the backup that a file is or, for a log file, the backup that started its chain. Returns null for other
    /// files.
    /// </summary>
    public static BackupName? OfFile(string fileName) => Parse(fileName) ?? ArchiveFileName.Parse(fileName)?.Chain;

    /// <summary>Formats the file name.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{Writer}_{Format(Time)}_{Cluster:x}-{Sequence}_{Revision}.db{(IsCompressed ? GzipSuffix : "")}");

    /// <summary>Returns the name by which log files refer to the backup. It does not depend on compression.</summary>
    internal BackupName AsChain() => IsCompressed ? this with { IsCompressed = false } : this;

    /// <summary>Returns whether the backup belongs to a member with the given name.</summary>
    internal bool IsOf(string member) => Member == Clean(member);

    internal static DateTimeOffset WholeSeconds(DateTimeOffset time) => new(time.UtcTicks - (time.UtcTicks % TimeSpan.TicksPerSecond), TimeSpan.Zero);

    internal static string Format(DateTimeOffset time) => time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture);

    internal static bool TryParseTime(ReadOnlySpan<char> text, out DateTimeOffset time) =>
        DateTimeOffset.TryParseExact(text, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal, out time);

    internal static bool TryParseNumber(Group digits, out long number) => long.TryParse(digits.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture, out number);

    internal static string Clean(string member) => Unusual().Replace(member, "-");

    private static ulong ParseId(Group hex) =>
        hex.Success ? ulong.Parse(hex.ValueSpan, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture) : 0;

    [GeneratedRegex(
        @"^(?<member>[A-Za-z0-9.-]+?)(\.h(?!0{16})(?<history>[0-9a-f]{16}))?_(?<time>[0-9]{8}T[0-9]{6}Z)"
        + @"_(?<cluster>[1-9a-f][0-9a-f]{0,15})-(?<sequence>[0-9]+)_(?<revision>[0-9]+)\.db$",
        RegexOptions.CultureInvariant)]
    private static partial Regex Pattern();

    // Also matches the dot of a member name that ends like the ID of a history.
    [GeneratedRegex(@"[^A-Za-z0-9.-]|\.(?=h[0-9a-f]{16}$)", RegexOptions.CultureInvariant)]
    private static partial Regex Unusual();
}
