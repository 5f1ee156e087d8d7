namespace EtcdNet.Operations.Backups;

/// <summary>A backup and the chain of archived log files that continues it.</summary>
/// <param name="Backup">The backup.</param>
/// <param name="Log">The chain, ordered by last index. It may be empty, or begin long before the backup.</param>
/// <param name="CapturedBy">A time, on the member's clock, before which all writes in the backup were made.</param>
public sealed record RestoreSource(BackupName Backup, IReadOnlyList<ArchiveFileName> Log, DateTimeOffset CapturedBy)
{
    /// <summary>The backup that started the chain, or null if there is no log.</summary>
    public BackupName? Chain => Log.Count > 0 ? Log[0].Chain : null;

    /// <summary>The index of the last archived entry, or 0 if there is no log.</summary>
    public ulong LastIndex => Log.Count > 0 ? Log[^1].Last : 0;

    /// <summary>A time before which all writes in the backup and in its log were made.</summary>
    public DateTimeOffset End => Log.Count > 0 && Log[^1].WrittenBy > CapturedBy ? Log[^1].WrittenBy : CapturedBy;

    /// <summary>
    /// Returns when the state at an index was saved. A backlog that ends before the backup is written later than the
    /// backup, but adds nothing to it.
    /// </summary>
    public DateTimeOffset SavedAt(ulong index) =>
        Log.FirstOrDefault(file => file.Last >= index) is { } first && first.Time > Backup.Time
            ? first.Time
            : Backup.Time;
}
