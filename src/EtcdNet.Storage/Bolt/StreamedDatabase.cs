using System.Buffers.Binary;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// An etcd database that was received as a stream. Reading bbolt needs random access, so the data is kept in a
/// temporary file until disposal. After a crash, the file is removed together with its directory.
/// </summary>
public sealed class StreamedDatabase : IDisposable
{
    private const int ChunkBytes = 128 << 10;
    private const int BytesPerReport = 1 << 20;

    private readonly IDisk _disk;
    private readonly IDiskFile _file;

    private StreamedDatabase(IDisk disk, string directory)
    {
        _disk = disk;
        _file = disk.Open(Path.Combine(directory, "received.db" + DiskExtensions.TemporarySuffix), DiskOpenMode.Create);
    }

    /// <summary>Returns whether a stream starts with a bbolt meta page.</summary>
    /// <param name="opening">At least the first 10 bytes of the stream.</param>
    public static bool StartsWithMetaPage(ReadOnlySpan<byte> opening) =>
        BinaryPrimitives.ReadUInt64LittleEndian(opening) == 0 && BinaryPrimitives.ReadUInt16LittleEndian(opening[8..]) == BoltFormat.MetaPage;

    /// <summary>Copies a stream to a temporary file.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="directory">The directory for the file. The caller must remove it after a crash.</param>
    /// <param name="opening">The bytes that were already read from the stream.</param>
    /// <param name="rest">The remainder of the stream.</param>
    /// <param name="more">Called about once per MiB, before the data is written. It may throw to cancel.</param>
    /// <exception cref="IOException">Reading the stream failed.</exception>
    public static StreamedDatabase Receive(IDisk disk, string directory, ReadOnlySpan<byte> opening, Stream rest, Action more)
    {
        var database = new StreamedDatabase(disk, directory);
        try
        {
            database.Fill(opening, rest, more);
            return database;
        }
        catch
        {
            database.Dispose();
            throw;
        }
    }

    /// <summary>Opens the received database for reading.</summary>
    /// <exception cref="InvalidDataException">The database is corrupt.</exception>
    public EtcdDatabaseReader Open() => new(new BoltDatabase(_file));

    /// <summary>Durably deletes the temporary file.</summary>
    public void Dispose()
    {
        _file.Dispose();
        _disk.Delete(_file.Path);
        _disk.SyncDirectory(Path.GetDirectoryName(_file.Path)!);
    }

    private void Fill(ReadOnlySpan<byte> opening, Stream rest, Action more)
    {
        more();
        _file.Write(0, opening);
        byte[] piece = new byte[ChunkBytes];
        (long length, long reported) = (opening.Length, 0);
        while (rest.ReadAtLeast(piece, piece.Length, throwOnEndOfStream: false) is > 0 and var read)
        {
            if (length - reported >= BytesPerReport)
            {
                more();
                reported = length;
            }
            _file.Write(length, piece.AsSpan(0, read));
            length += read;
        }
    }
}
