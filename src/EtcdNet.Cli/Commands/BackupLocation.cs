using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Backups;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Cli.Commands;

/// <summary>Opens the backup destination that a command names: a directory or <c>s3://BUCKET/PREFIX</c>.</summary>
internal static class BackupLocation
{
    /// <summary>The S3 flags, which have the same names and variables as the server's.</summary>
    public static Flag[] Flags =>
    [
        Command.Flag("backup-s3-endpoint", FlagKind.Text, "",
            "URL of an S3-compatible store. If empty: ETCD_BACKUP_S3_ENDPOINT, or Amazon S3."),
        Command.Flag("backup-s3-addressing", FlagKind.Text, "",
            "'path' (HOST/BUCKET) or 'virtual' (BUCKET.HOST). If empty: ETCD_BACKUP_S3_ADDRESSING, or 'path' with an "
            + "endpoint."),
        Command.Flag("backup-s3-region", FlagKind.Text, "",
            "Region of the bucket. If empty: ETCD_BACKUP_S3_REGION, or the region of the AWS variables or profile."),
    ];

    /// <summary>Whether an argument names a destination instead of a file.</summary>
    public static bool IsLocation(string argument) =>
        IsS3(argument) || (argument != "-" && Directory.Exists(argument));

    /// <summary>Returns the command's argument, or else the destination in its configuration file.</summary>
    /// <param name="call">The invocation.</param>
    /// <param name="usage">The error if there is neither.</param>
    public static string Argument(CommandCall call, string usage) => call.Words is [var given]
        ? given
        : MemberSettings.Read(call)?.FindBackups() ?? throw CommandArguments.Wrong(usage);

    /// <summary>Opens a destination with the command's S3 settings.</summary>
    /// <exception cref="ConfigurationException">The bucket or the endpoint is invalid.</exception>
    /// <exception cref="IOException">The directory does not exist.</exception>
    public static IBackupTarget Open(CommandCall call, string location, ILogger log)
    {
        if (!IsS3(location))
        {
            return Directory.Exists(location)
                ? new DirectoryTarget(Path.GetFullPath(location), FileDisk.Create)
                : throw new IOException($"{location} is neither a directory nor a URL like s3://BUCKET/PREFIX");
        }
        return BackupReader.Bucket(location, flag => Setting(call, flag)) is { Bucket.Length: > 0 } bucket
            ? new S3Target(bucket, log)
            : throw new ConfigurationException($"{location} names no bucket; use s3://BUCKET/PREFIX", exitCode: 2);
    }

    private static bool IsS3(string argument) => argument.StartsWith("s3://", StringComparison.OrdinalIgnoreCase);

    private static string Setting(CommandCall call, string flag) =>
        call.Flags.IsGiven(flag)
            ? call.Flags.Text(flag)
            : MemberSettings.Read(call)?.Values.Text(flag)
                ?? call.Terminal.Environment.GetValueOrDefault(FlagTable.ByName[flag].EnvironmentName, "");
}
