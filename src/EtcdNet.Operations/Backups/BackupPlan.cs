using EtcdNet.Runtime;

namespace EtcdNet.Operations.Backups;

/// <summary>Settings for a member's scheduled backups.</summary>
/// <param name="Member">The member name, used in file names.</param>
/// <param name="Interval">The time between backups.</param>
/// <param name="Retention">Which backups to keep.</param>
/// <param name="Targets">The destinations. Each gets its own backups.</param>
/// <param name="WithLog">Also archive the log between backups, for point-in-time restore.</param>
public sealed record BackupPlan(
    string Member, TimeSpan Interval, BackupRetention Retention, IReadOnlyList<IBackupTarget> Targets,
    bool WithLog = false)
{
    /// <summary>Whether new backups are compressed with gzip. Log files never are.</summary>
    public bool Compress { get; init; }

    /// <summary>Whether a member starts empty beside backups only after an operator has discarded those.</summary>
    public bool IsEmptyStartChosen { get; init; }

    /// <summary>The history that the operator has chosen to start without, or 0.</summary>
    public ulong Discarded { get; init; }

    /// <summary>Returns the names of the cluster's members. If null, only the member's own backups expire.</summary>
    internal Func<IReadOnlyList<string>>? ClusterMembers { get; init; }

    /// <summary>The threads that compress and decompress backups.</summary>
    internal WorkLanes Lanes { get; init; } = new();

    /// <summary>How often the log is archived. Writes of this period can be lost if only the backups survive.</summary>
    internal TimeSpan LogInterval { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a shutdown waits for the rest of the log to be archived.</summary>
    internal TimeSpan ShutdownLimit { get; init; } = TimeSpan.FromSeconds(10);
}
