using System.Globalization;
using System.Text.RegularExpressions;

namespace EtcdNet.Server.Backups;

/// <summary>Name of a backup: <c>MEMBER_20261220T031500Z_CLUSTER-SEQUENCE_REVISION.db</c>.</summary>
/// <param name="Member">Name of the member, with what a file name should not have replaced.</param>
/// <param name="Time">When it was begun; whole seconds. Clocks are set, so it does not tell the order.</param>
/// <param name="Cluster">Id of the cluster.</param>
/// <param name="Sequence">Counts the backups of a member in one place, from 1.</param>
/// <param name="Revision">Newest revision in it.</param>
public sealed partial record BackupName(string Member, DateTimeOffset Time, ulong Cluster, long Sequence, long Revision)
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";

    /// <summary>Reads a name; null for a file that is something else.</summary>
    public static BackupName? Parse(string fileName)
    {
        Match match = Pattern().Match(fileName);
        return match.Success && TryParseTime(match.Groups["time"].ValueSpan, out DateTimeOffset time)
            && TryParseNumber(match.Groups["sequence"], out long sequence) && TryParseNumber(match.Groups["revision"], out long revision)
                ? new BackupName(match.Groups["member"].Value, time, ulong.Parse(match.Groups["cluster"].ValueSpan, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture), sequence, revision)
                : null;
    }

    /// <summary>The backup that a file is, or that its chain began with; null for a file that is something else.</summary>
    public static BackupName? OfFile(string fileName) => Parse(fileName) ?? LogName.Parse(fileName)?.Chain;

    /// <summary>The file's name.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Member}_{Format(Time)}_{Cluster:x}-{Sequence}_{Revision}.db");

    /// <summary>Whether it is of a member of that name.</summary>
    internal bool IsOf(string member) => Member == Clean(member);

    internal static DateTimeOffset WholeSeconds(DateTimeOffset time) => new(time.UtcTicks - (time.UtcTicks % TimeSpan.TicksPerSecond), TimeSpan.Zero);

    internal static string Format(DateTimeOffset time) => time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture);

    internal static bool TryParseTime(ReadOnlySpan<char> text, out DateTimeOffset time) =>
        DateTimeOffset.TryParseExact(text, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal, out time);

    internal static bool TryParseNumber(Group digits, out long number) => long.TryParse(digits.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture, out number);

    internal static string Clean(string member) => Unusual().Replace(member, "-");

    [GeneratedRegex(@"^(?<member>[A-Za-z0-9.-]+)_(?<time>[0-9]{8}T[0-9]{6}Z)_(?<cluster>[1-9a-f][0-9a-f]{0,15})-(?<sequence>[0-9]+)_(?<revision>[0-9]+)\.db$", RegexOptions.CultureInvariant)]
    private static partial Regex Pattern();

    [GeneratedRegex("[^A-Za-z0-9.-]", RegexOptions.CultureInvariant)]
    private static partial Regex Unusual();
}
