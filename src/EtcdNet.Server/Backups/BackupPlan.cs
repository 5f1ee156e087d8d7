namespace EtcdNet.Server.Backups;

/// <summary>Backups that a member makes of its own accord.</summary>
/// <param name="Member">Name of the member, which the files bear.</param>
/// <param name="Interval">Time from one to the next.</param>
/// <param name="Retention">Which are kept.</param>
/// <param name="Targets">Where to; each gets its own.</param>
/// <param name="WithLog">What is written between two backups goes along, so that any moment can be restored.</param>
public sealed record BackupPlan(
    string Member, TimeSpan Interval, BackupRetention Retention, IReadOnlyList<IBackupTarget> Targets,
    bool WithLog = false)
{
    /// <summary>How often the log is archived. This much can be lost if only the backups survive.</summary>
    internal TimeSpan LogInterval { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a shutdown waits for the rest of the log to be archived.</summary>
    internal TimeSpan ShutdownLimit { get; init; } = TimeSpan.FromSeconds(10);
}
