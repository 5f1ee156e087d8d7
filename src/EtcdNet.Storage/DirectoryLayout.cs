using System.Globalization;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Storage;

/// <summary>
/// The files that accompany a member's data, besides those of <see cref="EtcdGuard"/>:
/// <code>
/// data-dir/member/store/tokens            simple tokens in use; may be missing
/// data-dir/fixtures/etcdnet/README        records that the directory has held a member
/// data-dir/fixtures/etcdnet/etcd-member   etcd's files after an import
/// wal-dir/etcd-wal                        etcd's WAL after an import with --wal-dir
/// data-dir/fixtures/etcdnet/removed-member, wal-dir/removed-wal   see <see cref="RemovedMemberData"/>
/// </code>
/// No top-level name starts with a dot, so <c>rm -rf DIR/*</c> empties a directory.
/// </summary>
public static class DirectoryLayout
{
    /// <summary>The folder in which a restore builds the member.</summary>
    public const string RestoreName = "unfinished-restore";

    /// <summary>The folder in which early builds of 0.1.0 staged an import from etcd.</summary>
    internal const string EarlyImportName = ".importing";

    internal const string FixturesName = "fixtures";
    internal const string KeptMemberName = "etcd-member";
    internal const string KeptWalName = "etcd-wal";
    internal const string ExportName = "unfinished-export";

    /// <summary>The directories that commands create in a data directory and delete with all their contents.</summary>
    internal static readonly string[] StagingNames =
        [RestoreName, ExportName, DataDirectorySwap.StagingName, ExportSwap.CommittedName];

    private static ReadOnlySpan<byte> HistoryText => """
        This file records that an EtcdNet member has stored its data in ../../member.
        If that directory disappears, EtcdNet logs a warning at startup.

        """u8;

    /// <summary>The path of the file that keeps simple tokens across restarts.</summary>
    public static string TokensFile(string dataDirectory) => Path.Combine(dataDirectory, "member", "store", "tokens");

    /// <summary>
    /// Creates the missing files. Every step is atomic and can be repeated. The caller must hold the member's lock.
    /// </summary>
    /// <param name="disk">A failure disables the disk, so do not pass the one that stores the member's data.</param>
    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir; null if the WAL is in the data directory.</param>
    /// <exception cref="IOException">The disk is full, or a directory is not writable.</exception>
    public static void Update(IDisk disk, string dataDirectory, string? logDirectory)
    {
        var location = new MemberLocation(dataDirectory, logDirectory);
        string root = location.Root;
        EtcdGuard.ProtectMember(disk, location.Member);
        if (location.Log is { } log)
        {
            EtcdGuard.ProtectWal(disk, log);
        }
        else if (!Paths.AreEqual(location.EtcdLog, location.InnerWal)
            && !Paths.IsWithin(location.EtcdLog, location.EtcdSnap))
        {
            // A conversion that is not told about this ignored --wal-dir keeps the file, so that etcd cannot start a
            // new WAL there.
            disk.CreateDirectoryWithParents(location.EtcdLog);
            EtcdGuard.ProtectWal(disk, location.EtcdLog);
        }
        EtcdGuard.Unblock(disk, root);
        if (!disk.FileExists(Path.Combine(root, FixturesName)) && !disk.FileExists(HistoryFile(root)))
        {
            CreateOwnFixtures(disk, root);
            disk.Replace(HistoryFile(root), HistoryText);
        }
    }

    /// <summary>Whether a member has run in the directory at some time. Its data may be gone.</summary>
    internal static bool HasHeldMember(IDisk disk, string root) => disk.FileExists(HistoryFile(root));

    /// <summary>Returns an unused path to which <c>member</c> can be renamed, and creates its parents.</summary>
    internal static string PrepareKeptMember(IDisk disk, string root, string name = KeptMemberName)
    {
        string fixtures = Path.Combine(root, FixturesName);
        if ((disk is FileDisk && WriteAccess.Denial(OwnFixtures(root), writes: true) is not null)
            || (disk.DirectoryExists(fixtures) && disk.IsLinkOrMountPoint(fixtures)))
            return UnusedPath(disk, root, name);
        CreateOwnFixtures(disk, root);
        return UnusedPath(disk, OwnFixtures(root), name);
    }

    /// <summary>Returns the path of a name in a directory, with a number appended if the name is taken.</summary>
    internal static string UnusedPath(IDisk disk, string directory, string name)
    {
        string path = Path.Combine(directory, name);
        for (int number = 2; disk.Exists(path); number++)
            path = Path.Combine(directory, string.Create(CultureInfo.InvariantCulture, $"{name}-{number}"));
        return path;
    }

    private static void CreateOwnFixtures(IDisk disk, string root)
    {
        disk.CreateDirectoryDurably(Path.Combine(root, FixturesName));
        disk.CreateDirectoryDurably(OwnFixtures(root));
    }

    private static string OwnFixtures(string root) => Path.Combine(root, FixturesName, "etcdnet");

    private static string HistoryFile(string root) => Path.Combine(OwnFixtures(root), "README");
}
