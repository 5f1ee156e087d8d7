using System.Security.Cryptography;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// An etcd database file: either a saved snapshot with a SHA-256 trailer, or a plain copy without one.
/// </summary>
public sealed class SnapshotFile : IDisposable
{
    // Every page size is a multiple of this, so a file length that leaves a remainder of 32 bytes indicates a SHA-256
    // trailer.
    private const int SectorBytes = 512;

    // Small enough to stay in the processor's cache and off the large object heap.
    private const int ChunkBytes = 64 << 10;

    private readonly IDiskFile _file;
    private readonly IDisposable _lock;

    private SnapshotFile(IDiskFile file, IDisposable @lock) => (_file, _lock) = (file, @lock);

    /// <summary>Receives the progress of reading the file; may be null.</summary>
    public ProgressMeter? Progress { get; set; }

    /// <summary>Whether the file ends with a SHA-256 trailer.</summary>
    public bool HasChecksum => _file.Length % SectorBytes == SHA256.HashSizeInBytes;

    /// <summary>Whether the file ends at a page boundary, like a database copied from a data directory.</summary>
    public bool IsPlainDatabase => _file.Length % SectorBytes == 0;

    /// <summary>Opens an uncompressed regular file for reading, and locks it so that etcd cannot modify it.</summary>
    /// <exception cref="IOException">The file is missing, unreadable or in use by etcd.</exception>
    public static SnapshotFile Open(string path) => Of(OpenLocked(path), path);

    /// <summary>Takes ownership of a seekable stream.</summary>
    internal static SnapshotFile Of(FileStream stream, string name) =>
        new(new PortableDiskFile(new PortableDisk(), name, stream, leaveOpen: true), stream);

    /// <summary>Opens the database in the file.</summary>
    /// <param name="pageRead">Called for each node that is read. See <see cref="BoltDatabase"/>.</param>
    /// <exception cref="InvalidDataException">The file is corrupt or is not a bbolt database.</exception>
    public BoltDatabase OpenDatabase(Action<ulong, uint>? pageRead = null) =>
        new(_file, pageRead) { Progress = Progress };

    /// <summary>Opens the database for one pass over its pages, which is reported as a phase.</summary>
    /// <param name="phase">The name of the phase.</param>
    /// <param name="pageRead">Called for each node that is read.</param>
    /// <exception cref="InvalidDataException">The file is corrupt or is not a bbolt database.</exception>
    public BoltDatabase BeginPass(string phase, Action<ulong, uint>? pageRead = null)
    {
        BoltDatabase database = OpenDatabase(pageRead);
        Progress?.Begin(phase, database.Size);
        return database;
    }

    /// <summary>Hashes the database and compares the result with the SHA-256 trailer.</summary>
    /// <exception cref="InvalidDataException">The trailer is missing or does not match.</exception>
    public void VerifyChecksum() => Hash(LengthBeforeChecksum(), Progress);

    /// <summary>
    /// Verifies the checksum on another thread while the caller reads the database. The work must not take effect
    /// before this method returns. A mismatch replaces an error of the work, because it is the likely cause.
    /// </summary>
    /// <exception cref="InvalidDataException">The trailer is missing or does not match.</exception>
    public T VerifyChecksumDuring<T>(Func<T> work)
    {
        long content = LengthBeforeChecksum();
        Task hashing = Task.Factory.StartNew(
            () => Hash(content, null), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        try
        {
            return work();
        }
        finally
        {
            hashing.GetAwaiter().GetResult();
        }
    }

    private long LengthBeforeChecksum()
    {
        if (IsPlainDatabase)
        {
            throw new InvalidDataException("the SHA-256 trailer is missing: the file was copied and not "
                + $"saved, or it is truncated (at {_file.Length} bytes)");
        }
        if (!HasChecksum)
        {
            throw new InvalidDataException($"the file is truncated or has extra bytes: its {_file.Length} bytes are "
                + "not complete pages followed by a SHA-256");
        }
        return _file.Length - SHA256.HashSizeInBytes;
    }

    private void Hash(long content, ProgressMeter? progress)
    {
        progress?.Begin("verifying the checksum", content);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] piece = new byte[ChunkBytes];
        for (long offset = 0; offset < content;)
        {
            int read = _file.Read(offset, piece.AsSpan(0, (int)Math.Min(piece.Length, content - offset)));
            if (read == 0)
                throw new InvalidDataException($"the file became shorter while it was read, at {offset} bytes");
            hash.AppendData(piece, 0, read);
            offset += read;
            progress?.Report(offset);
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

    /// <summary>
    /// Opens a file for reading. .NET takes a shared flock, which conflicts with the exclusive lock of a running etcd.
    /// </summary>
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
