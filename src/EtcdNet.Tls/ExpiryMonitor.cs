using System.Globalization;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Runtime;
using Prometheus;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>
/// Exports when the loaded certificates and CRLs expire, and logs a warning for those that expire soon: at startup,
/// after a reload, on expiry and once a day. Scrapes and a timer check the files, so no handshake is needed.
/// </summary>
internal sealed class ExpiryMonitor : IDisposable
{
    /// <summary>
    /// The maximum number of certificates or CRLs per file that get a metric series and warnings. If a file has more,
    /// the ones that expire first are reported.
    /// </summary>
    public const int EntriesPerFileMax = 256;

    /// <summary>The time between two checks of the files.</summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan s_warningInterval = TimeSpan.FromDays(1);

    private readonly TrackedFile[] _files;
    private readonly Gauge _gauge;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly IDisposable? _timer;
    private readonly Lock _gate = new();

    /// <summary>Defines the gauge and logs the first warnings.</summary>
    public ExpiryMonitor(IEnumerable<ExpiringFile> files, CollectorRegistry registry, TimeProvider time, ILogger log)
    {
        (_time, _log) = (time, log.ForContext<ExpiryMonitor>());
        _files = [.. files.Select(static file => new TrackedFile(file))];
        _gauge = registry.Factory().CreateGauge(
            "etcdnet_certificate_expiry_timestamp_seconds",
            "When a loaded certificate expires, or the next update of a loaded CRL is due, in Unix seconds.",
            ["flag", "kind", "position", "serial", "subject"]);
        if (_files.Length == 0)
            return;
        Check();
        registry.AddBeforeCollectCallback(Check);
        _timer = time.CreateTimer(_ => Check(), null, CheckInterval, CheckInterval);
    }

    /// <inheritdoc/>
    public void Dispose() => _timer?.Dispose();

    private void Check()
    {
        // A scrape never waits for a check that another thread is running.
        if (!_gate.TryEnter())
            return;
        try
        {
            foreach (TrackedFile file in _files)
            {
                if (file.ReadIfChanged() is { } current)
                    Replace(file, current);
                foreach (Entry entry in file.Entries)
                    WarnIfDue(file.Source, entry);
            }
        }
        finally
        {
            _gate.Exit();
        }
    }

    private void Replace(TrackedFile file, IEnumerable<Expiry> current)
    {
        Entry[] entries =
        [
            .. current.OrderBy(static expiry => expiry.Time).Take(EntriesPerFileMax)
                .Select(expiry => new Entry(expiry, Export(file.Source.Flag, expiry))),
        ];
        foreach (Gauge.Child stale in file.Entries.Select(Series).Except(entries.Select(Series)))
            stale.Remove();
        file.Entries = entries;

        static Gauge.Child Series(Entry entry) => entry.Series;
    }

    private Gauge.Child Export(string flag, Expiry expiry)
    {
        string position = expiry.Position.ToString(CultureInfo.InvariantCulture);
        Gauge.Child series = _gauge.WithLabels(flag, expiry.Kind, position, expiry.Serial, expiry.Subject);
        series.Set(expiry.Time.ToUnixTimeSeconds());
        return series;
    }

    private void WarnIfDue(ExpiringFile file, Entry entry)
    {
        (Expiry expiry, DateTimeOffset now) = (entry.Expiry, WallClock.Now(_time));
        if (WallClock.Between(now, expiry.Time) > Expiry.Notice)
            return;
        bool isExpired = now > expiry.Time;
        if (entry.Warned is var (at, wasExpired) && wasExpired == isExpired
            && _time.GetElapsedTime(at) < s_warningInterval)
        {
            return;
        }
        entry.Warned = (_time.GetTimestamp(), isExpired);
        _log.With(
                ("flag-name", file.Flag), ("path", file.Path), ("kind", expiry.Kind), ("position", expiry.Position),
                ("subject", expiry.Subject), ("serial", expiry.Serial),
                ("expires", expiry.Time.UtcDateTime.ToString("yyyy-MM-ddTHH:mm:ssZ", CultureInfo.InvariantCulture)))
            .Warning((expiry.Kind == Expiry.CrlKind, isExpired) switch
            {
                (false, false) => "certificate expires soon",
                (false, true) => "certificate has expired",
                (true, false) => "CRL expires soon",
                (true, true) => "CRL has expired",
            });
    }

    private sealed class TrackedFile(ExpiringFile source)
    {
        private object? _version;

        public ExpiringFile Source { get; } = source;

        public Entry[] Entries { get; set; } = [];

        public IEnumerable<Expiry>? ReadIfChanged() => Source.ReadIfChanged(ref _version);
    }

    private sealed class Entry(Expiry expiry, Gauge.Child series)
    {
        public Expiry Expiry { get; } = expiry;

        public Gauge.Child Series { get; } = series;

        public (long At, bool WasExpired)? Warned { get; set; }
    }
}
