using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Storage;

/// <summary>Reads a member's checkpoints without opening or locking its directory.</summary>
public static class StoredCheckpoints
{
    /// <summary>Returns the checkpoints in any order, with null for each file that is not a valid manifest.</summary>
    public static IEnumerable<Checkpoint?> Read(IDisk disk, MemberLocation location) => Read(disk, location.Checkpoint);

    internal static IEnumerable<Checkpoint?> Read(IDisk disk, string directory) => disk.List(directory)
        .Where(static name => OwnFiles.Checkpoint.IsMatch(name))
        .Select(name => disk.ReadAll(Path.Combine(directory, name), CheckpointManifest.BytesMax))
        .Select(bytes => CheckpointManifest.Decode(bytes, directory, out _));
}
