using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Operations.Backups;

/// <summary>Creates the backup destinations from the options.</summary>
internal static class BackupTargets
{
    /// <summary>Returns the backup plan, or null if automatic backups are disabled.</summary>
    public static BackupPlan? Plan(string member, BackupOptions options, ILogger log)
    {
        if (options.Interval == TimeSpan.Zero)
            return null;
        return new BackupPlan(member, options.Interval, options.Retention, Open(options, log), options.WithLog)
        {
            Compress = options.Compress,
        };
    }

    /// <summary>Returns the destinations, which the caller must dispose.</summary>
    public static List<IBackupTarget> Open(BackupOptions options, ILogger log)
    {
        var targets = new List<IBackupTarget>();
        if (options.Directory.Length > 0)
            targets.Add(new DirectoryTarget(Path.GetFullPath(options.Directory), FileDisk.Create));
        if (options.S3 is { } bucket)
            targets.Add(new S3Target(bucket, log));
        return targets;
    }
}
