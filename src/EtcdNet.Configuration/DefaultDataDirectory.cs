using EtcdNet.Core.Logging;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>
/// Chooses the data directory when <c>--data-dir</c> is not given: <c>NAME.etcdnet</c>, unless only <c>NAME.etcd</c>
/// holds a member. The latter is the default of etcd and of <c>etcdutl snapshot restore</c>.
/// </summary>
internal static class DefaultDataDirectory
{
    /// <summary>Returns the directory for a member name, relative to the working directory.</summary>
    public static string Choose(string name) =>
        !MayHoldMember(Own(name)) && MayHoldMember(Etcd(name)) ? Etcd(name) : Own(name);

    /// <summary>
    /// Logs a warning if both <c>NAME.etcdnet</c> and <c>NAME.etcd</c> hold a member, or if one of them once held a
    /// member whose data is now missing.
    /// </summary>
    public static void Warn(string name, ILogger log)
    {
        if (!MayHoldMember(Own(name)))
        {
            if (DataDirectoryProbe.WarnIfLost(Own(name), log) && MayHoldMember(Etcd(name)))
            {
                log.With(("data-dir", Etcd(name)), ("ignored-data-dir", Own(name))).Warning(
                    "using etcd's default data directory instead; if it is an old copy of a member of a running "
                    + "cluster, stop this member and replace it, because an old copy can lose acknowledged writes");
            }
            DataDirectoryProbe.WarnIfLost(Etcd(name), log);
        }
        else if (MayHoldMember(Etcd(name)))
        {
            log.With(("data-dir", Own(name)), ("ignored-data-dir", Etcd(name))).Warning(
                "both default data directories hold a member and only one is used; set --data-dir to choose");
        }
    }

    private static string Own(string name) => $"{name}.etcdnet";

    private static string Etcd(string name) => $"{name}.etcd";

    /// <summary>
    /// Whether the directory may hold a member. Also true for a damaged or unreadable directory, so that startup opens
    /// it and reports the problem.
    /// </summary>
    public static bool MayHoldMember(string directory)
    {
        if (!Directory.Exists(directory))
            return false;
        try
        {
            return DataDirectoryProbe.IsIn(directory) || DataDirectory.HasUnmarkedData(FileDisk.Create(), directory);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return true;
        }
    }
}
