using System.Text.RegularExpressions;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Storage;

/// <summary>Finds the files in a member's directories that belong to neither EtcdNet nor etcd.</summary>
public static class ForeignFiles
{
    private static Regex InDataDirectory => field ??= new(
        @"^(member|fixtures|proxy|peer-port|unfinished-(import|export|restore)|etcd(net)?-member(-[0-9]+)?)\z");

    private static Regex InMember => field ??= new(
        @"^((format|log-directory|snap|wal)(\.tmp)?|lock|store|checkpoint)\z");

    private static Regex InWalDirectory => field ??= new(
        @"^((owner|EtcdNet\.wal)(\.tmp)?|lock|wal|unfinished-import|(etcd|removed)-wal.*)\z");

    /// <summary>Returns their paths, except for hidden files and <c>lost+found</c>, which are expected.</summary>
    public static IEnumerable<string> Find(IDisk disk, MemberLocation location)
    {
        IEnumerable<string> found = Others(disk, location.Root, InDataDirectory)
            .Concat(FindInMember(disk, location.Member));
        if (location.Log is { } log)
        {
            found = found.Concat(Others(disk, log, InWalDirectory, OwnFiles.EtcdWal))
                .Concat(Others(disk, Path.Combine(log, "wal"), OwnFiles.Wal));
        }
        return found.Where(path => Path.GetFileName(path) is not (['.', ..] or "lost+found")
            && !Paths.Contains(path, location.EtcdLog) && !Paths.Contains(path, location.Root));
    }

    /// <summary>Returns those in the <c>member</c> directory that a conversion has moved aside.</summary>
    public static IEnumerable<string> FindInOldMember(IDisk disk, string oldMember, MemberLocation location) =>
        FindInMember(disk, oldMember)
            .Where(path => !Paths.IsWithin(location.EtcdLog, OriginalPath(path, oldMember, location)));

    private static string OriginalPath(string path, string oldMember, MemberLocation location) =>
        Path.Combine(location.Member, Path.GetRelativePath(oldMember, path));

    private static IEnumerable<string> FindInMember(IDisk disk, string member) =>
    [
        .. Others(disk, member, InMember),
        .. OthersInPart(disk, Path.Combine(member, "snap"), OwnFiles.EtcdSnap),
        .. OthersInPart(disk, Path.Combine(member, "wal"), OwnFiles.Wal, OwnFiles.EtcdWal),
        .. OthersInPart(disk, Path.Combine(member, "store"), OwnFiles.Store),
        .. OthersInPart(disk, Path.Combine(member, "checkpoint"), OwnFiles.Checkpoint),
    ];

    /// <summary>
    /// Returns the files to their paths after a conversion has moved the old <c>member</c> directory aside. This must
    /// be the last change on the disk. After a crash or a failure, the remaining files stay in the old directory.
    /// </summary>
    internal static void MoveBack(IDisk disk, string oldMember, MemberLocation location)
    {
        try
        {
            foreach (string path in FindInOldMember(disk, oldMember, location))
            {
                string target = OriginalPath(path, oldMember, location);
                string parent = Path.GetDirectoryName(target)!;
                if (disk.Exists(target) || disk.FileExists(parent))
                    continue;
                disk.CreateDirectoryWithParents(parent);
                disk.RenameDurably(path, target);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A mount point or another user's directory cannot be moved. The conversion itself is complete.
        }
    }

    /// <summary>Whether etcd's <c>member/snap</c> holds any.</summary>
    internal static bool AreInSnap(IDisk disk, string member) =>
        OthersInPart(disk, Path.Combine(member, "snap"), OwnFiles.EtcdSnap).Length > 0;

    // The contents of a link or a mount point are elsewhere, such as in --wal-dir, and must stay there.
    private static string[] OthersInPart(IDisk disk, string directory, params Regex[] known) =>
        Others(disk, directory, known).ToArray() is [_, ..] found && !disk.IsLinkOrMountPoint(directory) ? found : [];

    private static IEnumerable<string> Others(IDisk disk, string directory, params Regex[] known) =>
        disk.ListIfExists(directory).Where(name => !known.Any(names => names.IsMatch(name)))
            .Select(name => Path.Combine(directory, name));
}
