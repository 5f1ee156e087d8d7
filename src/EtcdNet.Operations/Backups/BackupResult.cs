namespace EtcdNet.Operations.Backups;

/// <summary>The result of a backup attempt.</summary>
/// <param name="Target">The destination.</param>
/// <param name="Time">When the attempt finished.</param>
/// <param name="Revision">The latest revision in the backup, or 0 on failure.</param>
/// <param name="Bytes">The file size.</param>
/// <param name="Took">The duration, including verification.</param>
/// <param name="Error">The reason for a failure, or null if the backup was saved and verified.</param>
public sealed record BackupResult(IBackupTarget Target, DateTimeOffset Time, long Revision, long Bytes, TimeSpan Took, string? Error);
