using System.Buffers.Binary;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// A small file next to the segments that records how far the WAL has been synced. It lets recovery detect a WAL whose
/// tail was erased. The mark is written after each WAL sync but is itself synced only at a clean shutdown, so it adds
/// no blocking I/O and never claims more than is durable. It is exact after a kill, and as old as the kernel's last
/// writeback after a power loss.
/// </summary>
/// <remarks>
/// Two one-sector slots alternate, so that a torn write leaves one intact. A slot is little-endian: magic (8 bytes),
/// sequence (8), end (8), segment seed (4) and CRC-32C (4). If neither slot is valid, recovery validates the WAL
/// without the mark.
/// </remarks>
internal sealed class WalSyncedMark : IDisposable
{
    internal const string FileName = "synced";
    private const int SlotBytes = 512;
    private const int UsedBytes = 32;
    private const int FileBytes = 2 * SlotBytes;
    private const ulong Magic = 0x6b72614d6c617744;
    private readonly IDiskFile _file;
    private readonly byte[] _slot = new byte[UsedBytes];
    private int _next;

    private WalSyncedMark(IDiskFile file) => _file = file;

    /// <summary>Opens the file that records the synced position, or recreates it if its size is wrong.</summary>
    internal static WalSyncedMark Open(IDisk disk, string directory)
    {
        string path = Path.Combine(directory, FileName);
        if (!disk.FileExists(path) || LengthOf(disk, path) != FileBytes)
            disk.Replace(path, new byte[FileBytes]);
        return new WalSyncedMark(disk.Open(path, DiskOpenMode.ReadWrite));
    }

    /// <summary>Returns the recorded position, or null if the mark has no valid slot.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="directory">The WAL directory.</param>
    /// <param name="problem">A message if the file is missing or corrupt, otherwise null.</param>
    internal static WalSyncedPlace? Read(IDisk disk, string directory, out string? problem)
    {
        problem = null;
        string path = Path.Combine(directory, FileName);
        if (!disk.FileExists(path))
        {
            problem = $"{path} is missing; the end of the log is validated without it";
            return null;
        }

        byte[] bytes = new byte[FileBytes];
        using (IDiskFile file = disk.Open(path, DiskOpenMode.Read))
            file.Read(0, bytes);
        WalSyncedPlace? newest = null;
        for (int slot = 0; slot < FileBytes; slot += SlotBytes)
        {
            if (Decode(bytes.AsSpan(slot, UsedBytes)) is { } place && (newest is not { } known || place.IsBehind(known)))
                newest = place;
        }

        if (newest is null && bytes.AsSpan().ContainsAnyExcept((byte)0))
            problem = $"{path} is damaged; the end of the log is validated without it";
        return newest;
    }

    /// <summary>Records the position that a completed sync has made durable.</summary>
    internal void Note(in WalSyncedPlace place)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(_slot, Magic);
        BinaryPrimitives.WriteUInt64LittleEndian(_slot.AsSpan(8), place.Sequence);
        BinaryPrimitives.WriteInt64LittleEndian(_slot.AsSpan(16), place.End);
        BinaryPrimitives.WriteUInt32LittleEndian(_slot.AsSpan(24), place.Seed);
        BinaryPrimitives.WriteUInt32LittleEndian(_slot.AsSpan(28), Crc32C.Compute(_slot.AsSpan(0, 28)));
        _file.Write(_next, _slot);
        _next = SlotBytes - _next;
    }

    /// <summary>Makes the mark durable.</summary>
    internal void Sync() => _file.Sync();

    public void Dispose() => _file.Dispose();

    private static long LengthOf(IDisk disk, string path)
    {
        using IDiskFile file = disk.Open(path, DiskOpenMode.Read);
        return file.Length;
    }

    private static WalSyncedPlace? Decode(ReadOnlySpan<byte> slot)
    {
        if (BinaryPrimitives.ReadUInt64LittleEndian(slot) != Magic || BinaryPrimitives.ReadUInt32LittleEndian(slot[28..]) != Crc32C.Compute(slot[..28]))
            return null;
        return new WalSyncedPlace(
            BinaryPrimitives.ReadUInt64LittleEndian(slot[8..]), BinaryPrimitives.ReadInt64LittleEndian(slot[16..]),
            BinaryPrimitives.ReadUInt32LittleEndian(slot[24..]));
    }
}

/// <summary>A WAL position before which all data is durable.</summary>
/// <param name="Sequence">The segment's number.</param>
/// <param name="End">The offset in the segment.</param>
/// <param name="Seed">The segment's checksum seed, which distinguishes it from segments of other WALs.</param>
internal readonly record struct WalSyncedPlace(ulong Sequence, long End, uint Seed)
{
    internal bool IsBehind(in WalSyncedPlace other) => Sequence > other.Sequence || (Sequence == other.Sequence && End > other.End);
}
