namespace EtcdNet.Operations.Diagnostics;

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
        or MetricNames.BackupLogTime or MetricNames.BackupLogGapTime or MetricNames.ClientCertificateExpiry
        or MetricNames.AuditEnabled or MetricNames.AuditDropped;

    /// <summary>Parses the Prometheus text format. Malformed lines and non-finite values are ignored.</summary>
    public static MetricSet Parse(string prometheusText)
    {
        var metrics = new MetricSet();
        using var reader = new StringReader(prometheusText);
        while (reader.ReadLine() is { } line)
        {
            if (MetricValue.Parse(line, static name => IsUsed(name) || IsHistogramPart(name)) is { } sample)
                metrics._samples.Add(sample);
        }
        return metrics;
    }

    /// <summary>Returns the first value of any metric in the Prometheus text format; null if it has none.</summary>
    public static double? Find(string prometheusText, string name) => prometheusText.Split('\n')
        .Select(line => MetricValue.Parse(line, other => other == name)?.Value)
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
            if (bucket.Label(label) == labelValue && MetricValue.TryParseNumber(bucket.Label("le"), out double bound)
                && bound >= limit * 0.999)
            {
                within = Math.Min(within, bucket.Value);
            }
        }
        return (total - within, total);
    }

    private static bool IsHistogramPart(string name) =>
        name.LastIndexOf('_') is > 0 and var last && name.AsSpan(last) is "_bucket" or "_count" or "_sum"
        && IsUsed(name[..last]);
}
