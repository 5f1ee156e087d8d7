using System.Security.Cryptography;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Bolt;

/// <summary>A database of etcd that was saved, with its SHA-256 behind it, or one that was copied, without.</summary>
public sealed class SnapshotFile : IDisposable
{
    // Pages are multiples of it: what is left over is the checksum.
    private const int SectorBytes = 512;
    private const int PieceBytes = 1 << 20;

    private readonly IDiskFile _file;
    private readonly IDisposable _lock;

    private SnapshotFile(IDiskFile file, IDisposable @lock) => (_file, _lock) = (file, @lock);

    /// <summary>Whether there is a checksum behind it.</summary>
    public bool HasChecksum => _file.Length % SectorBytes == SHA256.HashSizeInBytes;

    /// <summary>Whether the file ends at a page boundary, like a database copied from a data directory.</summary>
    public bool IsPlainDatabase => _file.Length % SectorBytes == 0;

    /// <summary>Opens an uncompressed regular file for reading, locked against an etcd that would change it.</summary>
    /// <exception cref="IOException">There is none, it must not be read, or an etcd has it open.</exception>
    public static SnapshotFile Open(string path) => Of(OpenLocked(path), path);

    /// <summary>Takes ownership of a seekable stream.</summary>
    internal static SnapshotFile Of(FileStream stream, string name) =>
        new(new PortableDiskFile(new PortableDisk(), name, stream, leaveOpen: true), stream);

    /// <summary>Its database.</summary>
    /// <param name="pageRead">Told of each page that is read (<see cref="BoltDatabase"/>).</param>
    /// <exception cref="InvalidDataException">It is none, or damaged.</exception>
    public BoltDatabase OpenDatabase(Action<ulong, uint>? pageRead = null) => new(_file, pageRead);

    /// <summary>Reads everything and compares it with the checksum.</summary>
    /// <exception cref="InvalidDataException">There is none, or another content.</exception>
    public void VerifyChecksum()
    {
        if (IsPlainDatabase)
        {
            throw new InvalidDataException("the SHA-256 trailer is missing: the file was copied and not "
                + $"saved, or it is cut off (at {_file.Length} bytes)");
        }
        if (!HasChecksum)
        {
            throw new InvalidDataException($"the file is truncated or has extra bytes: its {_file.Length} bytes are "
                + "not complete pages followed by a SHA-256");
        }
        long content = _file.Length - SHA256.HashSizeInBytes;
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] piece = new byte[PieceBytes];
        for (long offset = 0; offset < content;)
        {
            int read = _file.Read(offset, piece.AsSpan(0, (int)Math.Min(piece.Length, content - offset)));
            if (read == 0)
                throw new InvalidDataException($"the file became shorter while it was read, at {offset} bytes");
            hash.AppendData(piece, 0, read);
            offset += read;
        }
        Span<byte> expected = stackalloc byte[SHA256.HashSizeInBytes];
        _file.Read(content, expected);
        byte[] found = hash.GetHashAndReset();
        if (!expected.SequenceEqual(found))
            throw new InvalidDataException($"its SHA-256 is {Convert.ToHexStringLower(found)}, but {Convert.ToHexStringLower(expected)} was saved with it");
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _file.Dispose();
        _lock.Dispose();
    }

    /// <summary>The runtime takes a shared lock for it (flock), which an etcd that writes does not admit.</summary>
    internal static FileStream OpenLocked(string path)
    {
        if (path.Length == 0)
            throw new IOException("the name of the snapshot file is empty");
        if (Directory.Exists(path))
            throw new IOException($"{path} is a directory, not a snapshot file");
        try
        {
            return new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, bufferSize: 0);
        }
        catch (IOException error) when (FileErrors.IsInUse(error))
        {
            throw new IOException($"{path} is in use: stop the etcd that has it open, or save a snapshot of it while it runs (etcdnet snapshot save)", error);
        }
    }
}
