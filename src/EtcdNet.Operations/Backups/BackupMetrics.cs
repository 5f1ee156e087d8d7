using Prometheus;

namespace EtcdNet.Operations.Backups;

/// <summary>Metrics of scheduled backups, labelled by destination type.</summary>
public sealed class BackupMetrics(IMetricFactory factory)
{
    private static readonly string[] s_labels = ["target"];
    private static readonly string[] s_historyLabels = ["target", "history", "cluster_id"];

    private readonly Counter _backups = factory.CreateCounter("etcdnet_backups_total", "Backups that were saved and read back.", s_labels);
    private readonly Counter _failures = factory.CreateCounter("etcdnet_backup_failures_total", "Backups that failed, and will be tried again.", s_labels);
    private readonly Gauge _time = factory.CreateGauge("etcdnet_backup_last_success_timestamp_seconds", "When the last backup was verified.", s_labels);
    private readonly Gauge _revision = factory.CreateGauge("etcdnet_backup_last_revision", "Newest revision in the last backup.", s_labels);
    private readonly Gauge _bytes = factory.CreateGauge("etcdnet_backup_last_size_bytes", "Size of the last backup.", s_labels);
    private readonly Gauge _duration = factory.CreateGauge("etcdnet_backup_last_duration_seconds", "How long the last backup took, with reading it back.", s_labels);

    private readonly Gauge _log = factory.CreateGauge("etcdnet_backup_log_timestamp_seconds", "Up to when every revision can be restored; moves on with --backup-log only.", s_labels);

    private readonly Gauge _interval = factory.CreateGauge(
        "etcdnet_backup_interval_seconds", "The configured time between backups.", s_labels);

    private readonly Counter _gaps = factory.CreateCounter(
        "etcdnet_backup_log_gaps_total", "Gaps in the archived log: revisions that cannot be restored.", s_labels);

    private readonly Gauge _gapTime = factory.CreateGauge(
        "etcdnet_backup_log_last_gap_timestamp_seconds", "When the last gap in the archived log was found.", s_labels);

    private readonly Gauge _unrestored = factory.CreateGauge(
        "etcdnet_backup_unrestored", "1 if the member started empty, but another history's backups have keys.",
        s_historyLabels);

    /// <summary>
    /// Updates the metrics from a backup schedule's events. Series that alerts depend on are exported as 0 before the
    /// first event.
    /// </summary>
    internal void Observe(BackupSchedule schedule)
    {
        string target = schedule.Target.Kind;
        _backups.WithLabels(target);
        _failures.WithLabels(target);
        _interval.WithLabels(target).Set(schedule.Interval.TotalSeconds);
        schedule.Finished = Note;
        schedule.Found = (backup, bytes) => NoteNewest(target, backup.Time, backup.Revision, bytes);
        Gauge.Child? unrestored = null;
        schedule.Unrestored.Finished = backup =>
        {
            unrestored?.Remove();
            unrestored = _unrestored.WithLabels(target, backup is { History: not 0 } ? $"{backup.History:x16}" : "",
                backup is null || backup.Cluster == schedule.Owner.Cluster ? "" : $"{backup.Cluster:x}");
            unrestored.Set(backup is null ? 0 : 1);
        };
        if (schedule.Archive is not { } archive)
            return;
        (Gauge.Child copied, Gauge.Child gapTime) = (_log.WithLabels(target), _gapTime.WithLabels(target));
        Counter.Child gaps = _gaps.WithLabels(target);
        archive.Copied = time => copied.Set(Seconds(time));
        archive.GapFound = time =>
        {
            gaps.Inc();
            gapTime.Set(Seconds(time));
        };
    }

    private static double Seconds(DateTimeOffset time) => time.ToUnixTimeMilliseconds() / 1000d;

    private void Note(BackupResult result)
    {
        string target = result.Target.Kind;
        if (result.Error is not null)
        {
            _failures.WithLabels(target).Inc();
            return;
        }
        _backups.WithLabels(target).Inc();
        _duration.WithLabels(target).Set(result.Took.TotalSeconds);
        NoteNewest(target, result.Time, result.Revision, result.Bytes);
    }

    private void NoteNewest(string target, DateTimeOffset time, long revision, long bytes)
    {
        _time.WithLabels(target).Set(Seconds(time));
        _revision.WithLabels(target).Set(revision);
        _bytes.WithLabels(target).Set(bytes);
    }
}
