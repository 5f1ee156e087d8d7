using System.IO.Compression;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Storage.Snapshots;

/// <summary>
/// Opens a snapshot that a user supplies: plain, gzip or zip, from a file, a pipe or standard input. The format is
/// detected from the content. Reading a database needs random access, so everything except a plain regular file is
/// first copied to a <see cref="ScratchFile"/>.
/// </summary>
public static class SnapshotInput
{
    private const int LayersMax = 3;

    /// <summary>Opens a snapshot.</summary>
    /// <param name="path">A path, or <c>-</c> for standard input.</param>
    /// <param name="scratchDirectory">An existing directory for temporary files.</param>
    /// <param name="progress">Receives the progress of this call and of reading the result; may be null.</param>
    /// <exception cref="InvalidDataException">The input is empty, truncated, damaged or not a snapshot.</exception>
    /// <exception cref="IOException">The input cannot be read, or the scratch directory is too small.</exception>
    public static SnapshotFile Open(string path, string scratchDirectory, ProgressMeter? progress = null) =>
        Open(OpenStream(path), path, scratchDirectory, progress);

    /// <summary>Opens a path, or <c>-</c> for standard input, without reading it.</summary>
    /// <exception cref="IOException">The input cannot be opened.</exception>
    public static Stream OpenStream(string path)
    {
        // /dev/stdin cannot be reopened if it is a socket or belongs to another user.
        if (path is not ("-" or "/dev/stdin"))
            return SnapshotFile.OpenLocked(path);
        return Console.IsInputRedirected
            ? Console.OpenStandardInput()
            : throw new IOException("standard input is a terminal; pipe a snapshot into this command, or name a file");
    }

    /// <summary>Opens a snapshot from a stream, and takes ownership of the stream.</summary>
    /// <param name="source">The input.</param>
    /// <param name="name">The name of the input in I/O errors.</param>
    /// <param name="scratchDirectory">An existing directory for temporary files.</param>
    /// <param name="progress">Receives the progress; may be null.</param>
    public static SnapshotFile Open(Stream source, string name, string scratchDirectory, ProgressMeter? progress = null)
    {
        string subject = "the file";
        FileStream file = MakeSeekable(source, subject, scratchDirectory, progress);
        try
        {
            for (int layer = 0; ; layer++)
            {
                file.Position = 0;
                SnapshotFormat format = SnapshotFormats.Identify(ScratchFile.ReadHead(file), subject);
                if (format == SnapshotFormat.Database)
                {
                    SnapshotFile snapshot = SnapshotFile.Of(file, name);
                    snapshot.Progress = progress;
                    return snapshot;
                }
                if (layer == LayersMax)
                    throw new InvalidDataException($"the file is compressed more than {LayersMax} times");
                file.Position = 0;
                using FileStream outer = file;
                subject = format == SnapshotFormat.Gzip ? "the content of the gzip file" : "the zipped file";
                file = format == SnapshotFormat.Gzip
                    ? Gunzip(outer, subject, scratchDirectory, progress)
                    : ZipSnapshot.Extract(outer, subject, scratchDirectory, progress);
            }
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private static FileStream MakeSeekable(
        Stream source, string subject, string scratchDirectory, ProgressMeter? progress)
    {
        if (source is FileStream { CanSeek: true } file)
            return file;
        using (source)
        {
            byte[] head = ScratchFile.ReadHead(source);
            return ScratchFile.Copy(head, source, subject, scratchDirectory, outerBytes: null, progress);
        }
    }

    private static FileStream Gunzip(FileStream file, string subject, string scratchDirectory, ProgressMeter? progress)
    {
        using var content = new DecompressedStream(
            new GZipStream(file, CompressionMode.Decompress, leaveOpen: true), "the gzip data");
        byte[] head = ScratchFile.ReadHead(content);
        // GZipStream reports truncated input as a normal end of stream, so empty content may mean truncation. If some
        // content was read, truncation is detected later from the database's size.
        if (head.Length == 0)
            throw new InvalidDataException("the gzip file is truncated, or its content is empty");
        return ScratchFile.Copy(head, content, subject, scratchDirectory, file.Length, progress);
    }
}
