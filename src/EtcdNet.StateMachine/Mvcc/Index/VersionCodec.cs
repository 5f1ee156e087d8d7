using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Encodes the entries of the index's trees. A version typically takes 20 bytes:
/// <code>
/// flags (2 bits) and the lengths of nine numbers, 3 bits each (4 bytes) · CRC (4) · the numbers · any lease (8)
/// </code>
/// </summary>
internal static class VersionCodec
{
    /// <summary>The size of a buffer for <see cref="Encode"/>.</summary>
    public const int ValueBytesMax = HeaderBytes + (10 * sizeof(long));

    /// <summary>The size of a buffer for <see cref="HistoryKey"/>.</summary>
    public const int HistoryKeyBytesMax = 3 * (1 + sizeof(long));

    private const int HeaderBytes = 8;

    /// <summary>Encodes a version and the ID of its key's history, which is 0 if the key is not prunable.</summary>
    public static ReadOnlySpan<byte> Encode(
        scoped in KeyVersion version, long historyId, EarlierChanges changes, Span<byte> buffer)
    {
        Invariant.Check(version.IsInRange);
        long age = version.IsTombstone ? 0 : version.Main - version.Create;
        int header = (version.IsTombstone ? 0 : Subtree.LiveFlag) | (historyId == 0 ? 0 : Subtree.PrunableFlag);
        int at = HeaderBytes;
        header |= WriteNumber(changes.Previous, buffer, ref at) << 2;
        header |= WriteNumber(changes.BeforePrevious, buffer, ref at) << 5;
        header |= WriteNumber(historyId, buffer, ref at) << 8;
        header |= WriteNumber(version.Main, buffer, ref at) << 11;
        header |= WriteNumber(version.Sub, buffer, ref at) << 14;
        header |= WriteNumber(version.Version, buffer, ref at) << 17;
        header |= WriteNumber(age, buffer, ref at) << 20;
        header |= WriteNumber(version.Size, buffer, ref at) << 23;
        header |= WriteNumber(version.Address, buffer, ref at) << 26;
        BinaryPrimitives.WriteInt32LittleEndian(buffer, header);
        BinaryPrimitives.WriteUInt32LittleEndian(buffer[4..], version.Crc);
        BinaryPrimitives.WriteInt64LittleEndian(buffer[at..], version.Lease);
        return buffer[..(version.HasLease ? at + sizeof(long) : at)];
    }

    /// <summary>Decodes a version and returns the history ID.</summary>
    public static long Decode(ReadOnlySpan<byte> value, int generation, out KeyVersion version)
    {
        ulong header = BinaryPrimitives.ReadUInt64LittleEndian(value);
        int lengths = (int)header >> 8, read = (((int)header >> 2) & 7) + (((int)header >> 5) & 7);
        long historyId = ReadNumber(value, lengths, ref read);
        version.Main = ReadNumber(value, lengths >> 3, ref read);
        version.Sub = (int)ReadNumber(value, lengths >> 6, ref read);
        version.Version = ReadNumber(value, lengths >> 9, ref read);
        long age = ReadNumber(value, lengths >> 12, ref read);
        version.Create = version.Version == 0 ? 0 : version.Main - age;
        version.Size = (int)ReadNumber(value, lengths >> 15, ref read);
        version.Address = ReadNumber(value, lengths >> 18, ref read);
        version.Lease = value.Length > HeaderBytes + read ? BinaryPrimitives.ReadInt64LittleEndian(value[^8..]) : 0;
        version.Crc = (uint)(header >> 32);
        version.Generation = generation;
        return historyId;
    }

    /// <summary>Decodes the earlier changes, which only the newest version of a prunable key has.</summary>
    public static EarlierChanges DecodeChanges(ReadOnlySpan<byte> value)
    {
        int read = 0;
        long previous = ReadNumber(value, value[0] >> 2, ref read);
        return new EarlierChanges(previous, ReadNumber(value, value[0] >> 5, ref read));
    }

    /// <summary>Returns the key of an older version, which sorts by history ID and then by revision.</summary>
    public static ReadOnlySpan<byte> HistoryKey(long historyId, Revision revision, Span<byte> buffer)
    {
        int length = WriteOrdered(historyId, buffer);
        length += WriteOrdered(revision.Main, buffer[length..]);
        return buffer[..(length + WriteOrdered(revision.Sub, buffer[length..]))];
    }

    /// <summary>Returns the history ID in the key of an older version.</summary>
    public static long HistoryIdAt(in Page leaf, int slot)
    {
        Span<byte> key = stackalloc byte[HistoryKeyBytesMax];
        leaf.CopyKey(slot, key);
        return BinaryPrimitives.ReadInt64BigEndian(key[1..]) >>> (64 - (8 * key[0]));
    }

    private static int LengthOf(long number) => (71 - BitOperations.LeadingZeroCount((ulong)number)) >> 3;

    private static int WriteOrdered(long number, Span<byte> buffer)
    {
        int length = LengthOf(number);
        buffer[0] = (byte)length;
        BinaryPrimitives.WriteInt64BigEndian(buffer[1..], number << (64 - (8 * length)));
        return 1 + length;
    }

    // Returns the length of the number.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int WriteNumber(long number, Span<byte> buffer, ref int at)
    {
        int length = LengthOf(number);
        Invariant.Check(length < sizeof(long));
        BinaryPrimitives.WriteInt64LittleEndian(buffer.Slice(at, sizeof(long)), number);
        at += length;
        return length;
    }

    // Reads the eight bytes that end with the number. The header precedes the numbers, so these bytes always exist.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static long ReadNumber(ReadOnlySpan<byte> value, int lengths, ref int read)
    {
        read += lengths & 7;
        return BinaryPrimitives.ReadInt64LittleEndian(value.Slice(read, 8)) >>> 8 >>> (56 - (8 * (lengths & 7)));
    }
}
