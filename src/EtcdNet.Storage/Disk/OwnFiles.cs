using System.Text.RegularExpressions;

namespace EtcdNet.Storage.Disk;

/// <summary>
/// Recognizes the files of a member by their exact names. Its directories may also hold the operator's files, which
/// must never be opened, counted as data or deleted.
/// </summary>
internal static class OwnFiles
{
    /// <summary>Matches the files of a WAL.</summary>
    internal static Regex Wal => field ??= new(
        @"^(([0-9a-f]{16}-[0-9a-f]{16}\.log|synced)(\.tmp)?|next-[0-9]+\.tmp)\z");

    /// <summary>Matches the checkpoint manifests.</summary>
    internal static Regex Checkpoint => field ??= new(@"^[0-9a-f]{16}\.manifest(\.tmp)?\z");

    /// <summary>Matches the token and history files, the directory of a store generation, and its files.</summary>
    internal static Regex Store => field ??= new(
        @"^(tokens(\.new)?|history(\.tmp)?|(summary\.)?[0-9a-f]{16}|log\.[0-9a-f]{8}|received\.db\.tmp)\z");

    /// <summary>Matches the files of etcd's WAL, including preallocated and broken ones.</summary>
    internal static Regex EtcdWal => field ??= new(@"^([0-9a-f]{16}-[0-9a-f]{16}\.wal(\.broken)?|[01]\.tmp)\z");

    /// <summary>Matches the files in etcd's <c>member/snap</c>.</summary>
    internal static Regex EtcdSnap => field ??= new(
        @"^(db|(db\.tmp\.|tmp)[0-9]+|[0-9a-f]{16}(\.snap\.db|-[0-9a-f]{16}\.snap(\.broken)?))\z");

    /// <summary>Returns the paths of the matching entries of a directory, or none if it does not exist.</summary>
    internal static IEnumerable<string> Find(this IDisk disk, string directory, Regex names) =>
        disk.ListIfExists(directory).Where(name => names.IsMatch(name)).Select(name => Path.Combine(directory, name));

    /// <summary>Durably deletes the matching entries of a directory. See <see cref="Remove"/>.</summary>
    internal static void RemoveAll(IDisk disk, string directory, Regex names)
    {
        foreach (string path in disk.Find(directory, names))
            Remove(disk, path, names);
        disk.SyncDirectory(directory);
    }

    /// <summary>Deletes a file, or the matching entries of a directory and then the directory if it is empty.</summary>
    internal static void Remove(IDisk disk, string path, Regex names)
    {
        if (!disk.DirectoryExists(path) || Paths.IsLink(path))
        {
            disk.Delete(path);
            return;
        }
        foreach (string entry in disk.Find(path, names))
            Remove(disk, entry, names);
        disk.DeleteIfEmpty(path);
    }
}
