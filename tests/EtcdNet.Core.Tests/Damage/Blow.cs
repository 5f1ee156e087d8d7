using System.Buffers.Binary;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Damage;

/// <summary>The ways in which a file can be damaged.</summary>
internal enum BlowKind
{
    /// <summary>One byte is changed.</summary>
    FlippedByte,

    /// <summary>A 512-byte sector is zeroed.</summary>
    Zeroed512,

    /// <summary>A 4 KiB block is zeroed.</summary>
    Zeroed4096,

    /// <summary>Two sectors are swapped.</summary>
    Swapped512,

    /// <summary>Two 4 KiB blocks are swapped.</summary>
    Swapped4096,

    /// <summary>The file is empty.</summary>
    Emptied,

    /// <summary>The file is truncated.</summary>
    CutShort,

    /// <summary>The file is zeroed from some offset to its end, as if that part had not been written.</summary>
    ZeroedFrom,

    /// <summary>The file is deleted.</summary>
    Removed,

    /// <summary>The file is replaced by an older version of itself.</summary>
    OlderCopy,

    /// <summary>The file declares a future format version and has a valid checksum.</summary>
    OtherVersion,
}

/// <summary>Damages files on a simulated disk that is not in use.</summary>
internal static class Blow
{
    public static readonly BlowKind[] Kinds = Enum.GetValues<BlowKind>();

    /// <summary>Damages a file. Returns false if this kind of damage does not apply or would change nothing.</summary>
    public static bool Strike(SimDisk disk, string path, BlowKind kind, LeftBehind from, Random random)
    {
        byte[] before = disk.Bytes(path);
        byte[] after = (byte[])before.Clone();
        switch (kind)
        {
            case BlowKind.Removed:
                disk.Lose(path);
                return true;
            case BlowKind.Emptied:
                after = [];
                break;
            case BlowKind.CutShort:
                after = before[..random.Next(before.Length + 1)];
                break;
            case BlowKind.OlderCopy:
                SimDisk[] holders = [.. from.Older.Where(old => old.FileExists(path))];
                if (holders.Length == 0)
                    return false;
                after = holders[random.Next(holders.Length)].Bytes(path);
                break;
            case BlowKind.OtherVersion:
                if (!SetVersion(path, after))
                    return false;
                break;
            default:
                ChangeBytes(after, kind, random);
                break;
        }

        disk.Put(path, after);
        return !before.AsSpan().SequenceEqual(after);
    }

    /// <summary>Returns the length of a file without its trailing zeros, or a segment's stale bytes.</summary>
    public static int UsedBytes(byte[] bytes) =>
        WalSegmentHeader.TryRead(bytes, out WalSegmentHeader header) is null && header.IsRecycled
            ? new LogEnd(bytes).Edges.LastOrDefault()
            : bytes.AsSpan().LastIndexOfAnyExcept((byte)0) + 1;

    private static void ChangeBytes(byte[] bytes, BlowKind kind, Random random)
    {
        int used = UsedBytes(bytes);
        if (used == 0)
            return;
        int block = kind is BlowKind.Zeroed4096 or BlowKind.Swapped4096 ? 4096 : 512;
        int blocks = (used + block - 1) / block;
        switch (kind)
        {
            case BlowKind.FlippedByte:
                bytes[random.Next(used)] ^= (byte)(1 << random.Next(8));
                break;
            case BlowKind.ZeroedFrom:
                bytes.AsSpan(random.Next(used)).Clear();
                break;
            case BlowKind.Zeroed512 or BlowKind.Zeroed4096:
                BlockOf(bytes, random.Next(blocks), block).Clear();
                break;
            default:
                Span<byte> one = BlockOf(bytes, random.Next(blocks), block);
                Span<byte> other = BlockOf(bytes, random.Next(blocks), block);
                int length = Math.Min(one.Length, other.Length);
                byte[] kept = one[..length].ToArray();
                other[..length].CopyTo(one);
                kept.CopyTo(other);
                break;
        }
    }

    private static Span<byte> BlockOf(byte[] bytes, int number, int block) =>
        bytes.AsSpan(number * block, Math.Min(block, bytes.Length - number * block));

    private static bool SetVersion(string path, byte[] bytes)
    {
        const uint Future = 77;
        (int version, int crc) = Path.GetFileName(path) switch
        {
            "format" => (bytes.Length - 12, bytes.Length - 4),
            var name when name.EndsWith(".manifest", StringComparison.Ordinal) => (8, bytes.Length - 4),
            var name when name.EndsWith(".log", StringComparison.Ordinal) => (8, 60),
            _ => (-1, 0),
        };
        if (version < 0 || bytes.Length < Math.Max(crc, version) + sizeof(uint))
            return false;
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(version), Future);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(crc), Crc32C.Compute(bytes.AsSpan(0, crc)));
        return true;
    }
}
