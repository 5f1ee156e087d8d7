using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>Inspects the data directory for configuration checks that depend on whether a member exists.</summary>
internal static class DataDirectoryProbe
{
    /// <summary>
    /// Whether the directory holds a member. Also true for an unreadable directory, so that startup opens it and
    /// reports the real error.
    /// </summary>
    public static bool IsIn(string directory)
    {
        try
        {
            return DataDirectory.HasMember(FileDisk.Create(), directory);
        }
        catch (Exception error) when (error is DataDirectoryException or IOException or UnauthorizedAccessException)
        {
            return true;
        }
    }

    /// <summary>Logs a warning if the directory once held a member whose data is now missing.</summary>
    /// <returns>Whether the warning was logged.</returns>
    public static bool WarnIfLost(string directory, ILogger log)
    {
        try
        {
            if (!DataDirectory.HasLostMember(FileDisk.Create(), directory))
                return false;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Startup reports this error later, when it opens the directory.
            return false;
        }
        log.With(("data-dir", directory)).Warning(
            "the data directory once held a member, but member/ is now missing or empty; if that is unexpected, stop "
            + "this member before clients use it without its data");
        return true;
    }

    /// <summary>
    /// Prevents starting with an empty directory while the member's data is where earlier releases put it. Those
    /// releases ignored configuration keys with unusual capitalization.
    /// </summary>
    /// <exception cref="ConfigurationException">The data is in the old location.</exception>
    public static void ThrowIfDataMoved(FlagValues values, EtcdOptions options)
    {
        string Former(string flag) => values.Origin(flag).HasUnusualCase ? FlagTable.ByName[flag].Default : values.Text(flag);

        string former = Former("data-dir") is { Length: > 0 } directory ? directory : $"{Former("name")}.etcdnet";
        if (former != options.DataDir && !IsIn(options.DataDir) && Directory.Exists(former) && IsIn(former))
            throw new ConfigurationException($"the data of this member is in {former}, since earlier releases ignored keys with capital letters; move it to {options.DataDir}, or remove it to start without data");
    }
}
