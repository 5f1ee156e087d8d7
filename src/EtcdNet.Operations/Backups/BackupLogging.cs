using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Operations.Backups;

/// <summary>Fields that the log lines about backups share.</summary>
internal static class BackupLogging
{
    /// <summary>
    /// Describes a failure. For a disk failure it omits the part of the message that says that the member stops,
    /// because a failed backup disk does not stop the member.
    /// </summary>
    public static string Reason(Exception error) =>
        error is DiskFailedException failed ? failed.Summary : error.Message;

    /// <summary>Adds the field <c>error</c>.</summary>
    public static ILogger WithError(this ILogger log, Exception error) => log.ForContext("error", Reason(error));

    /// <summary>Adds the field <c>file</c>.</summary>
    public static ILogger WithFile(this ILogger log, object name) => log.ForContext("file", name.ToString());
}
