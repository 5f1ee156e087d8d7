using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage;

/// <summary>
/// Detects a member that was bootstrapped but never took part in a cluster. Its WAL holds only its identity and the
/// initial membership entries. It has not voted or acknowledged anything, so a new bootstrap can safely replace it.
/// </summary>
public static class IncompleteBootstrap
{
    // The term of the bootstrap entries. The first vote and the first leader have a higher term.
    private const ulong BootstrapTerm = 1;

    /// <summary>
    /// Returns the identity of an incomplete bootstrap, or null if the directory has no member or its member has taken
    /// part in a cluster. Does not lock or modify anything.
    /// </summary>
    /// <param name="disk">The file system.</param>
    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir, or null if the WAL is in the data directory.</param>
    public static WalMetadata? Find(IDisk disk, string dataDirectory, string? logDirectory)
    {
        var location = new MemberLocation(dataDirectory, logDirectory);
        return Read(disk, location.Checkpoint, location.FindWal(disk));
    }

    internal static WalMetadata? Read(IDisk disk, string checkpoints, string log)
    {
        try
        {
            if (!disk.DirectoryExists(checkpoints) || !disk.DirectoryExists(log) || disk.List(log).Count(IsSegment) != 1)
                return null;
            // Check the checkpoint manifests before the WAL. They are small and rule out most established members,
            // whose startup would otherwise read the WAL twice.
            ulong applied = 0;
            foreach (Checkpoint? checkpoint in StoredCheckpoints.Read(disk, checkpoints))
            {
                // A member that was stopped while waiting for its peers has a checkpoint of its bootstrap entries.
                if (checkpoint is not { Image: { AppliedTerm: <= BootstrapTerm } image })
                    return null;
                applied = Math.Max(applied, image.AppliedIndex);
            }
            WalContents contents = Wal.Read(disk, log, WalRecord.PositionMax);
            bool isUnused = contents is { FirstStoredIndex: 1, HardState: { Term: <= BootstrapTerm, Vote: 0 } }
                && contents.TermStarts.All(static entry => entry.Term <= BootstrapTerm)
                && applied <= contents.LastIndex;
            return isUnused ? contents.Metadata : null;
        }
        catch (Exception e) when (e is WalCorruptedException or DataDirectoryException or InvalidDataException or IOException)
        {
            // Opening the directory will hit the same error and report it.
            return null;
        }
    }

    private static bool IsSegment(string name) => WalSegmentHeader.TryParseName(name, out _, out _);
}
