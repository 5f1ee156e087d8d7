using System.Globalization;
using System.Text;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>One sample of a metric. The value is finite.</summary>
internal sealed record MetricValue(string Name, Dictionary<string, string> Labels, double Value)
{
    /// <summary>Returns the value of a label; empty if the sample does not have it.</summary>
    public string Label(string name) => Labels.GetValueOrDefault(name, "");
}

/// <summary>The samples of a member's metrics that the diagnostics use.</summary>
internal sealed class MetricSet
{
    private readonly List<MetricValue> _samples = [];

    private MetricSet()
    {
    }

    /// <summary>Whether the diagnostics read a metric family. <see cref="Parse"/> drops all others.</summary>
    public static bool IsUsed(string familyName) => PolicyCheck.Uses(familyName) || familyName
        is MetricNames.ServerId or MetricNames.HasLeader or MetricNames.LeaderChanges or MetricNames.Quota
        or MetricNames.ActivePeers or MetricNames.RoundTrip or MetricNames.Fsync or MetricNames.CompactRevision
        or MetricNames.SlowWatchers or MetricNames.StartTime or MetricNames.MemoryQuota or MetricNames.MemoryUsed
        or MetricNames.AutoPromoteWait or MetricNames.AutoPromoteBlocked
        or MetricNames.AutoDisarmWait or MetricNames.AutoDisarmBlocked
        or MetricNames.JoinEnabled or MetricNames.JoinUnlisted or MetricNames.Role or MetricNames.Replica
        or MetricNames.Keys or MetricNames.Revisions or MetricNames.DiskFree or MetricNames.DiskReserve
        or MetricNames.InodesFree or MetricNames.InodeReserve or MetricNames.CpuSaturated
        or MetricNames.Stalled or MetricNames.StageWait or MetricNames.Redirecting or MetricNames.PeerDial
        or MetricNames.StoreCorrupted or MetricNames.History or MetricNames.HistoryConflicts or MetricNames.Diverged
        or MetricNames.CertificateExpiry or MetricNames.BackupInterval or MetricNames.BackupTime
        or MetricNames.BackupDuration or MetricNames.BackupFailures or MetricNames.BackupUnrestored
        or MetricNames.BackupLogTime or MetricNames.BackupLogGapTime;

    /// <summary>Parses the Prometheus text format. Malformed lines and non-finite values are ignored.</summary>
    public static MetricSet Parse(string prometheusText)
    {
        var metrics = new MetricSet();
        using var reader = new StringReader(prometheusText);
        while (reader.ReadLine() is { } line)
        {
            if (ParseLine(line.AsSpan().Trim(), static name => IsUsed(name) || IsHistogramPart(name)) is { } sample)
                metrics._samples.Add(sample);
        }
        return metrics;
    }

    /// <summary>Returns the first value of any metric in the Prometheus text format; null if it has none.</summary>
    public static double? Find(string prometheusText, string name) => prometheusText.Split('\n')
        .Select(line => ParseLine(line.AsSpan().Trim(), other => other == name)?.Value)
        .FirstOrDefault(static value => value is not null);

    /// <summary>Returns the samples with a name, in the order of the text.</summary>
    public List<MetricValue> All(string name) => _samples.FindAll(sample => sample.Name == name);

    /// <summary>Returns the first sample with a name and, if one is given, a label value; otherwise null.</summary>
    public double? Value(string name, string label = "", string labelValue = "") =>
        _samples.Find(sample => sample.Name == name && sample.Label(label) == labelValue)?.Value;

    /// <summary>
    /// Counts the observations of a histogram that are known to exceed a limit, and all its observations.
    /// </summary>
    public (double Above, double Total) CountAbove(
        string histogram, double limit, string label = "", string labelValue = "")
    {
        double total = Value(histogram + "_count", label, labelValue) ?? 0;
        double within = total;
        foreach (MetricValue bucket in All(histogram + "_bucket"))
        {
            // Bucket bounds are computed by repeated multiplication, so allow for rounding errors.
            if (bucket.Label(label) == labelValue && TryParseNumber(bucket.Label("le"), out double bound)
                && bound >= limit * 0.999)
            {
                within = Math.Min(within, bucket.Value);
            }
        }
        return (total - within, total);
    }

    private static MetricValue? ParseLine(ReadOnlySpan<char> line, Func<string, bool> isWanted)
    {
        int end = line.IndexOfAny('{', ' ', '\t');
        if (end <= 0 || line[0] == '#')
            return null;
        string name = line[..end].ToString();
        if (!isWanted(name))
            return null;
        line = line[end..].TrimStart();
        var labels = new Dictionary<string, string>();
        if (line.StartsWith('{') && !TryReadLabels(ref line, labels))
            return null;
        line = line.TrimStart();
        // A timestamp may follow the value.
        end = line.IndexOfAny(' ', '\t');
        return TryParseNumber(end < 0 ? line : line[..end], out double value)
            ? new MetricValue(name, labels, value)
            : null;
    }

    private static bool IsHistogramPart(string name) =>
        name.LastIndexOf('_') is > 0 and var last && name.AsSpan(last) is "_bucket" or "_count" or "_sum"
        && IsUsed(name[..last]);

    /// <summary>Reads the labels in braces and advances past the closing brace.</summary>
    private static bool TryReadLabels(ref ReadOnlySpan<char> text, Dictionary<string, string> labels)
    {
        text = text[1..].TrimStart();
        while (!text.StartsWith('}'))
        {
            int equals = text.IndexOf('=');
            if (equals <= 0)
                return false;
            string name = text[..equals].TrimEnd().ToString();
            text = text[(equals + 1)..].TrimStart();
            if (ReadQuoted(ref text) is not { } value)
                return false;
            labels[name] = value;
            text = text.TrimStart(", \t");
        }
        text = text[1..];
        return true;
    }

    private static string? ReadQuoted(ref ReadOnlySpan<char> text)
    {
        if (!text.StartsWith('"'))
            return null;
        var value = new StringBuilder();
        for (int at = 1; at < text.Length; at++)
        {
            char next = text[at];
            if (next == '"')
            {
                text = text[(at + 1)..];
                return value.ToString();
            }
            if (next == '\\' && ++at < text.Length)
                next = text[at] == 'n' ? '\n' : text[at];
            value.Append(next);
        }
        return null;
    }

    private static bool TryParseNumber(ReadOnlySpan<char> text, out double value) =>
        double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out value) && double.IsFinite(value);
}
