using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage;

/// <summary>
/// Decides whether a member can start in its directories, without locking or changing them. Startup, the offline
/// commands and <c>config check</c> share these checks. They do not verify the WAL or the store.
/// </summary>
public static class DirectoryCheck
{
    /// <summary>Runs all checks for a new member, an existing one, or one that is to be imported from etcd.</summary>
    /// <exception cref="DataDirectoryException">The member cannot start.</exception>
    /// <exception cref="UnauthorizedAccessException">A directory is not accessible.</exception>
    public static void Run(IDisk disk, MemberLocation location)
    {
        CheckPaths(disk, location);
        if (location.IsEtcd(disk))
            DataDirectorySwap.Check(disk, location);
        else
            CheckMember(disk, location);
    }

    /// <summary>The checks that precede the creation and locking of the directories.</summary>
    internal static void CheckPaths(IDisk disk, MemberLocation location)
    {
        RejectOverlap(location);
        RejectFile(disk, "data directory ", location.Root);
        RejectFile(disk, "", location.Member);
        if (location.Log is { } log)
            RejectFile(disk, "--wal-dir ", log);
        RejectUnfinished(disk, location);
        if (disk is FileDisk)
            CheckPermissions(disk, location);
    }

    /// <summary>Checks that the parts of an EtcdNet member are all present, or else hold no data.</summary>
    internal static void CheckMember(IDisk disk, MemberLocation location)
    {
        string marker = location.Marker, wal = location.FindWal(disk);
        DataDirectoryMarker.State state = DataDirectoryMarker.Read(disk, marker);
        if (state == DataDirectoryMarker.State.Missing && location.OwnData(disk).FirstOrDefault() is { } file)
        {
            throw new DataDirectoryException(
                $"{Path.GetDirectoryName(file)} holds files, but the marker {marker} is missing; the directory is "
                + $"damaged or does not belong to EtcdNet. {RecoveryHints.Text}");
        }
        if (state == DataDirectoryMarker.State.Missing)
            RejectMistakenRoot(disk, location.Root);
        if (state == DataDirectoryMarker.State.Ready)
            WalLocation.CheckExisting(disk, location);
        else
            WalLocation.CheckNew(disk, location);
        foreach (string path in new[] { wal, location.Store, location.Checkpoint })
        {
            RejectFile(disk, "", path);
            if (state == DataDirectoryMarker.State.Ready && !disk.DirectoryExists(path))
            {
                throw new DataDirectoryException(
                    $"{path} is missing from a data directory that was in use. {RecoveryHints.Text}");
            }
        }
        if (state == DataDirectoryMarker.State.BeingMade)
            RejectDataUnderStaleMarker(disk, location, wal);
    }

    /// <summary>Rejects a directory for a new member that would hide the member that the user probably meant.</summary>
    internal static void RejectMistakenRoot(IDisk disk, string root)
    {
        bool isMember = disk.FileExists(Path.Combine(root, "format")) && disk.Exists(Path.Combine(root, "checkpoint"));
        if (isMember || disk.FileExists(Path.Combine(root, "snap", "db")) || DataDirectorySwap.HasLog(disk, root)
            || WalLocation.HasSegments(disk, Path.Combine(root, WalLocation.WalName)))
        {
            throw new DataDirectoryException($"data directory {root} holds a part of a member, but no directory named "
                + "member; check --data-dir and --wal-dir, or move those files away to start without their data");
        }
        foreach (string path in disk.ListIfExists(root).Select(name => Path.Combine(root, name)))
        {
            if (Path.GetExtension(path) is ".etcd" or ".etcdnet" && disk.DirectoryExists(Path.Combine(path, "member")))
            {
                throw new DataDirectoryException($"data directory {root} holds no member, but {path} does; check "
                    + $"--data-dir and --name, or rename that directory to {path}.old to start without its data");
            }
        }
    }

    /// <summary>Rejects a WAL directory that a conversion or a restore would move or delete with other data.</summary>
    internal static void RejectOverlap(MemberLocation location)
    {
        if (location.Log is not { } log)
            return;
        if (Paths.Contains(Path.Combine(log, "wal"), location.Root)
            || Paths.AreEqual(Paths.Resolve(log), Paths.Resolve(location.Root))
            || DirectoryLayout.StagingNames.Any(name => Paths.Contains(Path.Combine(location.Root, name), log)))
        {
            throw new DataDirectoryException($"--wal-dir {log} collides with the data directory's own files; use "
                + $"another directory, such as {Path.Combine(location.Root, "wal")}");
        }
    }

    /// <summary>Rejects a directory whose data is still in the staging directory of an interrupted command.</summary>
    internal static void RejectUnfinished(IDisk disk, MemberLocation location)
    {
        string root = location.Root;
        RejectEarlyImport(disk, root);
        if (ExportSwap.IsCommitted(disk, root))
        {
            throw new DataDirectoryException(
                $"data directory {root} holds an unfinished conversion to etcd; do not delete anything, and repeat "
                + "etcdnet migrate run");
        }
        // A command that was killed after it had put the member in place leaves a harmless staging directory.
        if (disk.DirectoryExists(location.Member) || location.IsEtcd(disk))
            return;
        foreach (string name in disk.ListIfExists(root))
        {
            if (name is DirectoryLayout.RestoreName or DirectoryLayout.ExportName)
            {
                throw new DataDirectoryException($"data directory {root} holds {name} and no member; repeat the "
                    + $"interrupted command, or remove {Path.Combine(root, name)} to start without data");
            }
        }
    }

    /// <summary>Rejects an interrupted import of an early build, which may hold the only member.</summary>
    internal static void RejectEarlyImport(IDisk disk, string root)
    {
        if (disk.DirectoryExists(Path.Combine(root, DirectoryLayout.EarlyImportName)))
        {
            throw new DataDirectoryException($"data directory {root} holds {DirectoryLayout.EarlyImportName}, an "
                + "import from etcd that EtcdNet 0.1.0 did not finish; do not delete anything, and start EtcdNet "
                + "0.4.0 on this directory once to finish it");
        }
    }

    private static void RejectFile(IDisk disk, string label, string path)
    {
        if (!disk.FileExists(path))
            return;
        throw new DataDirectoryException(Paths.IsLink(path)
            ? $"{label}{path} is a link to {Paths.Resolve(path)}, which is not an accessible directory; check that "
                + "its volume is mounted"
            : $"{label}{path} is a file, not a directory");
    }

    // Recovery treats a file that it cannot read as damaged, so permissions must be checked before it.
    private static void CheckPermissions(IDisk disk, MemberLocation location)
    {
        bool isEtcd = location.IsEtcd(disk);
        if (isEtcd)
            Require(location.Root);
        Require(location.Member);
        if (location.Log is { } log)
            Require(log);
        string[] parts = isEtcd
            ? [location.EtcdDatabase]
            :
            [
                location.FindWal(disk), location.Store, location.Checkpoint,
                Path.Combine(location.Member, "lock"), Path.Combine(location.Log ?? location.Member, "lock"),
            ];
        foreach (string path in parts.Where(disk.Exists))
            Require(path);
        foreach (string path in location.Data(disk))
        {
            // A member starts without its tokens, and deletes temporary files without opening them.
            if (Path.GetFileNameWithoutExtension(path) != "tokens" && Path.GetExtension(path) != ".tmp")
                Require(path, writes: !isEtcd && Path.GetExtension(path) != CheckpointManifest.Suffix);
        }

        void Require(string path, bool writes = true)
        {
            if (WriteAccess.Denial(path, writes) is not { } denial)
                return;
            (string label, string top) = location.Log is { } wal && !Paths.IsWithin(path, location.Root)
                ? ("--wal-dir", wal)
                : ("data directory", location.Root);
            throw new DataDirectoryException($"{label} {top} cannot be used: {denial}");
        }
    }

    // The marker becomes Ready before the first entry is written. Entries under a BeingMade marker therefore mean that
    // the marker is a stale copy, and starting again would destroy data. The exception is an incomplete bootstrap that
    // was being replaced.
    private static void RejectDataUnderStaleMarker(IDisk disk, MemberLocation location, string wal)
    {
        if (IncompleteBootstrap.Read(disk, location.Checkpoint, wal) is not null)
            return;
        string? found = disk.ListIfExists(location.Checkpoint)
            .FirstOrDefault(static name => CheckpointManifest.TryParseName(name, out _));
        if (found is not null)
            found = Path.Combine(location.Checkpoint, found);
        else if (WalLocation.HasSegments(disk, wal)
            && Wal.Read(disk, wal, WalRecord.PositionMax) is { LastIndex: > 0 } log)
            found = $"entry {log.LastIndex} in {log.EndFile}";
        if (found is not null)
        {
            throw new DataDirectoryException($"{location.Marker} says that the directory was never ready, but there "
                + $"is {found}: it is damaged or an old copy. {RecoveryHints.Text}");
        }
    }
}
