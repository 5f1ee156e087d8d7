using System.Diagnostics;

namespace EtcdNet.Storage.Disk;

/// <summary>Steps made of several disk operations.</summary>
public static class DiskExtensions
{
    /// <summary>Suffix of files that are being made. Such a file is never read and may be deleted at any start.</summary>
    public const string TemporarySuffix = ".tmp";

    private const int DeleteStepBytes = 1 << 20;
    private const int SyncStepBytes = 256 << 10;

    // More than that may be written meanwhile than is synced.
    private const int SyncStepsMax = 1000;
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan s_idle = TimeSpan.FromMicroseconds(50);

    /// <summary>
    /// Puts a whole file in place so that a crash leaves the old one or the new one: temporary name, write, sync, rename,
    /// directory sync.
    /// </summary>
    public static void Replace(this IDisk disk, string path, ReadOnlySpan<byte> bytes)
    {
        string temporary = path + TemporarySuffix;
        using (IDiskFile file = disk.Open(temporary, DiskOpenMode.Create))
        {
            file.Write(0, bytes);
            file.Sync();
        }

        disk.Rename(temporary, path);
        disk.SyncDirectory(Path.GetDirectoryName(path)!);
    }

    /// <summary>Reads a whole file of at most <paramref name="limit"/> bytes.</summary>
    /// <exception cref="InvalidDataException">The file is larger than that.</exception>
    public static byte[] ReadAll(this IDisk disk, string path, int limit)
    {
        using IDiskFile file = disk.Open(path, DiskOpenMode.Read);
        long length = file.Length;
        if (length > limit)
            throw new InvalidDataException($"{path} has {length} bytes, more than the {limit} it may have");
        byte[] bytes = new byte[length];
        int read = file.Read(0, bytes);
        return read == bytes.Length ? bytes : bytes[..read];
    }

    /// <summary>
    /// Syncs a file of which much may have been written, a little at a time. On the same disk the sync of another file, like that of the log,
    /// takes as long as everything that was begun before it.
    /// </summary>
    /// <param name="file">The file.</param>
    /// <param name="from">Where what was written begins.</param>
    /// <param name="to">Where it ends.</param>
    /// <param name="isUrgent">Somebody waits for this one: go on without pauses.</param>
    public static void SyncInSteps(this IDiskFile file, long from, long to, Func<bool> isUrgent)
    {
        long step = Math.Max(SyncStepBytes, (to - from) / SyncStepsMax);
        for (long at = from; at < to && !isUrgent(); at += step)
        {
            long started = Stopwatch.GetTimestamp();
            file.WriteOut(at, Math.Min(step, to - at));
            // There was something to write.
            if (Stopwatch.GetElapsedTime(started) > s_idle)
                Thread.Sleep(s_pause);
        }

        file.Sync();
    }

    /// <summary>
    /// Deletes a file that may be large, from its end on: while a file system takes back the blocks of 64 MiB, the syncs of other files wait
    /// for 100 ms. No error when there is none.
    /// </summary>
    /// <param name="disk">Where it is.</param>
    /// <param name="path">The file, which nobody may need after a crash either: some of it may be left then.</param>
    /// <param name="isUrgent">Somebody waits for this: go on without pauses.</param>
    public static void DeleteInSteps(this IDisk disk, string path, Func<bool> isUrgent)
    {
        if (!disk.FileExists(path))
            return;
        using (IDiskFile file = disk.Open(path, DiskOpenMode.ReadWrite))
        {
            for (long length = file.Length - DeleteStepBytes; length > 0 && !isUrgent(); length -= DeleteStepBytes)
            {
                file.SetLength(length);
                Thread.Sleep(s_pause);
            }
        }

        disk.Delete(path);
    }

    /// <summary>Gives blocks back as <see cref="IDiskFile.TryPunchHole"/> does, a little at a time, as <see cref="DeleteInSteps"/> does.</summary>
    public static bool TryPunchHoleInSteps(this IDiskFile file, long offset, long length, Func<bool> isUrgent)
    {
        for (; length > DeleteStepBytes && !isUrgent(); offset += DeleteStepBytes, length -= DeleteStepBytes)
        {
            if (!file.TryPunchHole(offset, DeleteStepBytes))
                return false;
            Thread.Sleep(s_pause);
        }

        return file.TryPunchHole(offset, length);
    }

    /// <summary>Makes a directory and the name of it durable.</summary>
    public static void CreateDirectoryDurably(this IDisk disk, string path)
    {
        disk.CreateDirectory(path);
        disk.SyncDirectory(path);
        disk.SyncDirectory(Path.GetDirectoryName(path)!);
    }

    /// <summary>
    /// Durably creates a directory and its missing parents, all with mode 0700. <see cref="Directory"/> would apply a
    /// mode only to the last one. Existing directories keep their modes.
    /// </summary>
    /// <param name="disk">The file system.</param>
    /// <param name="path">An absolute path.</param>
    public static void CreateDirectoryWithParents(this IDisk disk, string path)
    {
        if (disk.DirectoryExists(path))
            return;
        disk.CreateDirectoryWithParents(
            Path.GetDirectoryName(path) ?? throw new IOException($"cannot create directory {path}"));
        disk.CreateDirectoryDurably(path);
    }

    /// <summary>Renames a file or directory and syncs both parent directories.</summary>
    public static void RenameDurably(this IDisk disk, string from, string to)
    {
        disk.Rename(from, to);
        disk.SyncDirectory(Path.GetDirectoryName(to)!);
        disk.SyncDirectory(Path.GetDirectoryName(from)!);
    }

    /// <summary>Durably removes a directory with its contents. Does nothing if it does not exist.</summary>
    public static void RemoveTree(this IDisk disk, string directory)
    {
        if (!disk.DirectoryExists(directory))
            return;
        disk.RemoveContents(directory);
        disk.DeleteDirectory(directory);
        disk.SyncDirectory(Path.GetDirectoryName(directory)!);
    }

    /// <summary>Removes everything in a directory.</summary>
    public static void RemoveContents(this IDisk disk, string directory)
    {
        foreach (string name in disk.List(directory))
        {
            string path = Path.Combine(directory, name);
            if (disk.DirectoryExists(path))
            {
                disk.RemoveContents(path);
                disk.DeleteDirectory(path);
            }
            else
            {
                disk.Delete(path);
            }
        }

        disk.SyncDirectory(directory);
    }
}
