using Serilog;

namespace EtcdNet.Platform;

/// <summary>
/// Checks the permissions of data directories. The member creates them with 0700, but existing ones may differ.
/// </summary>
internal static class DirectoryMode
{
    private const UnixFileMode Others =
        UnixFileMode.GroupRead | UnixFileMode.GroupWrite | UnixFileMode.GroupExecute | UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;

    private const string Letters = "rwxrwxrwx";

    /// <summary>Logs etcd's warning if users other than the owner can access a directory.</summary>
    public static void WarnIfPermissive(string path, ILogger log)
    {
        if (OperatingSystem.IsWindows() || !Directory.Exists(path) || (File.GetUnixFileMode(path) & Others) == 0)
            return;
        log.ForContext("error", $"directory \"{path}\" exist, but the permission is \"{Text(File.GetUnixFileMode(path))}\". The recommended permission is \"-rwx------\" to prevent possible unprivileged access to the data")
            .Warning("check file permission");
    }

    /// <summary>The mode of a directory as Go shows it.</summary>
    private static string Text(UnixFileMode mode)
    {
        string special = (mode.HasFlag(UnixFileMode.SetUser) ? "u" : "") + (mode.HasFlag(UnixFileMode.SetGroup) ? "g" : "") + (mode.HasFlag(UnixFileMode.StickyBit) ? "t" : "");
        return $"d{special}{string.Concat(Letters.Select((letter, place) => (((int)mode >> (Letters.Length - 1 - place)) & 1) == 0 ? '-' : letter))}";
    }
}
