using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Storage.Snapshots;

/// <summary>
/// Copies a stream to a temporary file of bounded size. The file is unlinked, or marked for deletion on Windows, before
/// any data is written, so no copy of the data outlives the process.
/// </summary>
public static class ScratchFile
{
    private const double FreeSpaceShare = 0.9;

    // How far a database file may exceed the size in its meta pages. bbolt grows its file 16 MiB ahead of the pages
    // that it uses.
    private const long DatabaseSlackBytes = 64L << 20;
    private const long ArchiveSlackBytes = 1L << 20;

    /// <summary>
    /// Reads the first bytes of a stream, which identify its format. Returns fewer than <c>HeadBytes</c> only if the
    /// stream ends.
    /// </summary>
    public static byte[] ReadHead(Stream source)
    {
        byte[] head = new byte[SnapshotFormats.HeadBytes];
        int read = source.ReadAtLeast(head, head.Length, throwOnEndOfStream: false);
        return read == head.Length ? head : head[..read];
    }

    /// <summary>Copies a stream whose head was already read. Unsupported content is rejected first.</summary>
    /// <param name="head">The result of <see cref="ReadHead"/>.</param>
    /// <param name="rest">The remaining bytes.</param>
    /// <param name="subject">How error messages refer to the stream.</param>
    /// <param name="directory">Where to create the file.</param>
    /// <param name="outerBytes">The size of the archive that the stream comes from; null for a pipe.</param>
    /// <param name="progress">Receives the progress; may be null.</param>
    /// <exception cref="InvalidDataException">The content is unsupported, truncated or implausibly large.</exception>
    /// <exception cref="IOException">The directory is not writable or has too little free space.</exception>
    public static FileStream Copy(
        byte[] head, Stream rest, string subject, string directory, long? outerBytes, ProgressMeter? progress)
    {
        bool isDatabase = SnapshotFormats.Identify(head, subject) == SnapshotFormat.Database;
        double declared = isDatabase ? BoltMeta.DeclaredBytes(head)!.Value : 0;
        // Limit the size of the copy. A nested archive cannot be much larger than the outer one, because compressed
        // data does not shrink much when it is compressed again.
        double plausible = isDatabase
            ? declared + DatabaseSlackBytes
            : (2.0 * outerBytes) + ArchiveSlackBytes ?? double.MaxValue;
        FileStream file = Create(directory, "the snapshot");
        try
        {
            long available = (long)(FileDisk.Create().FreeBytes(directory) * FreeSpaceShare);
            byte[] buffer = new byte[SnapshotFormats.HeadBytes];
            long total = 0;
            progress?.Begin(outerBytes is null ? "reading the input" : "decompressing", (long)declared);
            for (ReadOnlySpan<byte> chunk = head; !chunk.IsEmpty; chunk = buffer.AsSpan(0, rest.Read(buffer)))
            {
                total += chunk.Length;
                if (total > plausible)
                    throw new InvalidDataException($"{subject} exceeds the {plausible:f0} bytes that it can have");
                if (Math.Max(total, declared) > available)
                {
                    throw new IOException($"not enough free space in {directory} for a temporary copy of the "
                        + $"snapshot: it needs at least {Math.Max(total, declared):f0} bytes, {available} are usable");
                }
                file.Write(chunk);
                progress?.Report(total);
            }
            return total >= declared ? file : throw new InvalidDataException(
                $"{subject} is truncated: it ends after {total} bytes, but the database has {declared:f0}");
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Creates an empty, unbuffered file. <c>content</c> names its purpose in an error message.</summary>
    public static FileStream Create(string directory, string content)
    {
        string path = Path.Combine(directory, $"etcdnet-snapshot-{Guid.NewGuid():N}");
        FileStreamOptions options = new() { Mode = FileMode.CreateNew, Access = FileAccess.ReadWrite, BufferSize = 0 };
        if (OperatingSystem.IsWindows())
            options.Options = FileOptions.DeleteOnClose;
        else
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        try
        {
            var file = new FileStream(path, options);
            if (!OperatingSystem.IsWindows())
                File.Delete(path);
            return file;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new IOException(
                $"cannot create a temporary copy of {content} in {directory}: {error.Message}", error);
        }
    }
}
