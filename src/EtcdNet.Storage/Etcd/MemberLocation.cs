using System.Buffers.Binary;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;

namespace EtcdNet.Storage.Etcd;

/// <summary>The directories of an etcd or EtcdNet member. They can be inspected while the member runs.</summary>
public sealed class MemberLocation
{
    // etcd's WAL files start with a checksum record and a metadata record, which take less than this.
    private const int PreambleBytes = 512;

    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir, or null if the WAL is in the data directory.</param>
    public MemberLocation(string dataDirectory, string? logDirectory)
    {
        Root = Path.TrimEndingDirectorySeparator(Path.GetFullPath(dataDirectory));
        Member = Path.Combine(Root, "member");
        string? log = logDirectory is null ? null : Path.TrimEndingDirectorySeparator(Path.GetFullPath(logDirectory));
        Log = Paths.AreEqual(log, Path.Combine(Member, "wal")) ? null : log;
    }

    /// <summary>The full path of the data directory.</summary>
    public string Root { get; }

    /// <summary>The full path of the separate WAL directory, or null if there is none.</summary>
    public string? Log { get; }

    internal string Member { get; }

    private string EtcdLog => Log ?? Path.Combine(Member, "wal");

    /// <summary>Returns whether the data directory holds a member, or a conversion that was interrupted.</summary>
    public bool HasMember(IDisk disk) => DataDirectory.HasMember(disk, Root);

    /// <summary>Returns whether the data is in etcd's format.</summary>
    public bool IsEtcd(IDisk disk) => DataDirectorySwap.IsDue(disk, Root);

    /// <summary>Returns whether a process holds one of the locks that etcd or EtcdNet takes on the data.</summary>
    public bool IsInUse(IDisk disk)
    {
        if (IsLocked(disk, Path.Combine(Member, "lock")) || IsLocked(disk, Path.Combine(Member, "snap", "db")))
            return true;
        // etcd replaces its database file during a defragmentation, but always locks its newest WAL file.
        return NewestFile(disk, EtcdLog, EtcdWalReader.IsFile) is { } file && disk.HasRecordLock(file);
    }

    /// <summary>Reads the member and cluster IDs from the start of the newest WAL file.</summary>
    /// <exception cref="DataDirectoryException">The WAL is not at this location, or is corrupt.</exception>
    public WalMetadata ReadIdentity(IDisk disk)
    {
        bool isEtcd = IsEtcd(disk);
        string directory = isEtcd ? EtcdLog : Path.Combine(Log ?? Member, "wal");
        string path = NewestFile(
            disk, directory, isEtcd ? EtcdWalReader.IsFile : IsOwnSegment) ?? throw new DataDirectoryException(
            $"the member's WAL is not in {directory}; pass the --wal-dir that the member runs with, or none");
        using IDiskFile file = disk.Open(path, DiskOpenMode.Read);
        return (isEtcd ? ReadEtcdIdentity(file) : ReadOwnIdentity(file))
            ?? throw new DataDirectoryException($"{path} does not start with the member's ID");
    }

    /// <summary>Throws if the layout of the directories rules out a conversion in place.</summary>
    /// <exception cref="DataDirectoryException">The data directory has foreign files, links or mounts.</exception>
    public void RejectUnconvertible(IDisk disk)
    {
        DataDirectory.RejectForeignEntries(disk, Root);
        string[] moved =
        [
            Member, Path.Combine(Member, "wal"), Path.Combine(Member, "snap"),
            Path.Combine(Root, DirectoryLayout.FixturesName),
        ];
        if (Array.Find(moved, path => disk.DirectoryExists(path) && disk.IsLinkOrMountPoint(path)) is { } found)
            throw new DataDirectoryException($"{found} is a link or a mount point; replace it with a plain directory");
    }

    /// <summary>Finishes an interrupted conversion that has passed its commit point, or else discards it.</summary>
    public void ResolveConversions(IDisk disk)
    {
        ExportSwap.Resolve(disk, this);
        if (!disk.DirectoryExists(Path.Combine(Root, DataDirectorySwap.StagingName)))
            return;
        using DataDirectorySwap? import = DataDirectorySwap.Begin(disk, Root, Log);
        import?.Abandon();
    }

    /// <summary>Creates and returns a directory that both programs ignore and conversions leave in place.</summary>
    public string CreateOwnFixtures(IDisk disk)
    {
        string path = Path.Combine(Root, DirectoryLayout.FixturesName, "etcdnet");
        disk.CreateDirectoryWithParents(path);
        return path;
    }

    private static bool IsOwnSegment(string name) => WalSegmentHeader.TryParseName(name, out _, out _);

    private static string? NewestFile(IDisk disk, string directory, Func<string, bool> isWalFile) =>
        disk.DirectoryExists(directory) && disk.List(directory).LastOrDefault(isWalFile) is { } name
            ? Path.Combine(directory, name)
            : null;

    private static bool IsLocked(IDisk disk, string path)
    {
        if (!disk.FileExists(path))
            return false;
        using IDisposable? held = disk.TryLock(path);
        return held is null;
    }

    private static WalMetadata? ReadOwnIdentity(IDiskFile file)
    {
        byte[] bytes = new byte[WalSegmentHeader.Bytes];
        if (WalSegmentHeader.TryRead(bytes.AsSpan(0, file.Read(0, bytes)), out WalSegmentHeader header) is not null)
            return null;
        using var window = new WalSegmentWindow();
        window.Attach(file, file.Length);
        ReadOnlySpan<byte> frame = window.ReadFrame(WalSegmentHeader.Bytes);
        if (frame.IsEmpty || !WalFrame.IsValid(frame, header.Seed) || WalFrame.Type(frame) != WalRecordType.Metadata)
            return null;
        return WalRecord.ReadMetadata(WalFrame.Payload(frame));
    }

    private static WalMetadata? ReadEtcdIdentity(IDiskFile file)
    {
        byte[] bytes = new byte[PreambleBytes];
        ReadOnlySpan<byte> rest = bytes.AsSpan(0, file.Read(0, bytes));
        try
        {
            while (rest.Length >= sizeof(long))
            {
                // The top byte of a length holds the size of the padding, which rounds a record up to 8 bytes.
                long length = BinaryPrimitives.ReadInt64LittleEndian(rest) & ((1L << 56) - 1);
                long next = sizeof(long) + ((length + 7) & ~7L);
                if (length == 0 || next > rest.Length)
                    break;
                var record = Protocol.Walpb.Record.Parser.ParseFrom(rest.Slice(sizeof(long), (int)length));
                if ((EtcdWalRecordType)record.Type == EtcdWalRecordType.Metadata)
                {
                    var identity = Protocol.Etcdserverpb.Metadata.Parser.ParseFrom(record.Data);
                    return new WalMetadata(identity.NodeID, identity.ClusterID);
                }
                rest = rest[(int)next..];
            }
            return null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
