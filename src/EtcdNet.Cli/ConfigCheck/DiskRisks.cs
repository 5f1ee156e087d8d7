using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Calls;
using EtcdNet.Platform;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Finds storage that is volatile, too small, or accessible to other users.</summary>
internal static class DiskRisks
{
    public static IEnumerable<Finding> Find(EtcdOptions options, string configurationFile, ILogger log)
    {
        string[] directories = [.. new[] { options.DataDir, options.WalDir ?? options.DataDir }.Distinct()];
        foreach (string directory in directories.Append(Path.Combine(options.DataDir, "member")))
            DirectoryMode.WarnIfPermissive(directory, log);
        return [.. directories.SelectMany(Volatile), .. Quota(options), .. Writable(configurationFile)];
    }

    private static IEnumerable<Finding> Volatile(string directory)
    {
        string? fate = (IsUnc(directory) ? "smb" : VolumeOf(directory)?.DriveFormat) switch
        {
            "tmpfs" or "ramfs" => "is in memory (tmpfs); all data is lost when the machine stops",
            "overlay" or "overlayfs" =>
                "is in the writable layer of a container; all data is lost with the container, "
                    + "unless a volume is mounted there",
            "nfs" or "nfs4" or "cifs" or "smb" or "smb2" or "smbfs" => "is on a network file system, where a power "
                + "failure may lose acknowledged writes and locks may not hold; use a local disk",
            _ => null,
        };
        return fate is null ? [] : [Finding.Warning($"{Path.GetFullPath(directory)} {fate}")];
    }

    private static IEnumerable<Finding> Quota(EtcdOptions options)
    {
        if (VolumeOf(options.DataDir) is not { } volume)
            return [];
        // For an existing member, compare the quota with the volume's total size instead of its free space, because the
        // space that the member already uses counts toward the quota.
        long room = DataDirectoryProbe.IsIn(options.DataDir)
            ? volume.TotalSize
            : volume.AvailableFreeSpace;
        if (options.EffectiveQuotaBytes is not { } quota)
            return [Finding.Warning(
                "--quota-backend-bytes is negative, which means no limit; a client can fill the disk")];
        return quota <= room ? [] : [Finding.Warning(
            $"--quota-backend-bytes is {ByteSize.Text(quota)}, but {Path.GetFullPath(options.DataDir)} has space for "
            + $"{ByteSize.Text(room)}; writes fail when the disk is full")];
    }

    private static IEnumerable<Finding> Writable(string file) =>
        file.Length == 0 || OperatingSystem.IsWindows() || (File.GetUnixFileMode(file) & UnixFileMode.OtherWrite) == 0
            ? [] : [Finding.Warning(
                $"every user of this machine can change the configuration file {file}; run chmod o-w {file}")];

    /// <summary>
    /// Returns the volume of a directory, or null for a Windows path whose drive letter is missing or does not exist.
    /// </summary>
    private static DriveInfo? VolumeOf(string directory) =>
        WriteAccess.NearestExisting(directory) is var place && Path.Exists(place) && !IsUnc(place) ? new(place) : null;

    private static bool IsUnc(string path) => Path.GetFullPath(path).StartsWith(@"\\", StringComparison.Ordinal);
}
