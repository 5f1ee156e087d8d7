using System.Globalization;

namespace EtcdNet.Configuration.Options;

/// <summary>The history that automatic compaction keeps. At most one of the two values is nonzero.</summary>
/// <param name="Period">The retention in periodic mode.</param>
/// <param name="Revisions">The retention in revision mode.</param>
public readonly record struct CompactionRetention(TimeSpan Period, long Revisions)
{
    /// <summary>The longest period, about 292 years, which is also the limit of a Go duration.</summary>
    internal const long HoursMax = long.MaxValue / TimeSpan.TicksPerHour / TimeSpan.NanosecondsPerTick;

    /// <summary>
    /// Parses the retention as etcd does. A number means hours or revisions, depending on the mode, and is ignored
    /// without a mode. Anything else must be a duration; revision mode uses its nanoseconds as the count.
    /// </summary>
    /// <exception cref="ConfigurationException">The value is malformed, negative or too large.</exception>
    public static CompactionRetention Parse(string mode, string retention)
    {
        bool byRevision = mode == "revision";
        if (long.TryParse(retention, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number) && number >= 0)
        {
            if (mode.Length == 0)
                return default;
            if (byRevision)
                return new CompactionRetention(default, number);
            return number <= HoursMax
                ? new CompactionRetention(TimeSpan.FromHours(number), 0)
                : throw new ConfigurationException($"--auto-compaction-retention is too large ({retention})");
        }
        if (!GoValue.TryParseDuration(retention, out TimeSpan span))
            throw new ConfigurationException($"error parsing CompactionRetention: time: invalid duration \"{retention}\"");
        if (mode.Length == 0 && span != TimeSpan.Zero)
            throw new ConfigurationException("--auto-compaction-mode is empty; set it to 'periodic' or 'revision'");
        if (span < TimeSpan.Zero)
            throw new ConfigurationException($"--auto-compaction-retention must not be negative ({retention})");
        return byRevision ? new CompactionRetention(default, span.Ticks * TimeSpan.NanosecondsPerTick) : new CompactionRetention(span, 0);
    }
}
