using EtcdNet.Configuration.Options;
using EtcdNet.Hosting.Inspection;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Checks, without writing, that the server can create its backups and logs.</summary>
internal static class PathChecks
{
    public static IEnumerable<Finding> Find(EtcdOptions options) =>
        [.. Backups(options), .. LogRotation(options), .. Audit(options.Audit)];

    /// <summary>
    /// Reports an unusable backup directory. This is only a warning, because the server starts and serves clients even
    /// if every backup fails.
    /// </summary>
    private static IEnumerable<Finding> Backups(EtcdOptions options)
    {
        if (!UsesBackupDirectory(options))
            yield break;
        string path = FullPath(options.Backups.Directory);
        string parent = ParentOf(path);
        // The data directory and the directories above it exist by the time of the first backup.
        bool parentWillExist = $"{FullPath(options.DataDir)}/".StartsWith($"{parent}/", StringComparison.Ordinal);
        string? missing = parentWillExist ? null : StartupChecks.MissingParent(path);
        if ((WriteAccess.DirectoryObstacle(path) ?? missing) is { } obstacle)
            yield return Finding.Warning($"--backup-dir {path} cannot be used, so every backup will fail: {obstacle}");
    }

    /// <summary>Rotation renames the log file and creates a new one, which needs a writable directory.</summary>
    private static IEnumerable<Finding> LogRotation(EtcdOptions options)
    {
        if (options.LogRotation is null)
            yield break;
        foreach (string file in LogFiles(options))
        {
            if (WriteAccess.DirectoryObstacle(ParentOf(FullPath(file))) is { } obstacle)
                yield return Finding.Warning($"the log file {file} cannot be rotated: {obstacle}");
        }
    }

    /// <summary>The server starts without its audit log, so this is only a warning too.</summary>
    private static IEnumerable<Finding> Audit(AuditOptions? audit)
    {
        if (audit is null || LogOutput.IsStream(audit.Output))
            yield break;
        if (WriteAccess.Obstacle(audit.Output) is { } obstacle)
            yield return Finding.Warning($"--etcdnet-audit-log {audit.Output} cannot be written: {obstacle}");
        else if (audit.Rotation.MaxBackups > 0 && WriteAccess.Obstacle(ParentOf(FullPath(audit.Output))) is { } parent)
            yield return Finding.Warning($"--etcdnet-audit-log {audit.Output} cannot be rotated: {parent}");
    }

    private static bool UsesBackupDirectory(EtcdOptions options) =>
        options.Backups.Interval != TimeSpan.Zero && options.Backups.Directory.Length > 0;

    private static IEnumerable<string> LogFiles(EtcdOptions options) =>
        options.LogOutputs.Where(static output => !LogOutput.IsStream(output));

    private static string FullPath(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));

    private static string ParentOf(string path) => Path.GetDirectoryName(path) ?? path;
}
