using System.Buffers.Binary;
using EtcdNet.Raft;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Encodes and decodes frame payloads: fixed little-endian fields, followed by the raw data for an entry.
/// </summary>
internal static class WalRecord
{
    internal const int MetadataBytes = 16;
    internal const int HardStateBytes = 24;
    internal const int SnapshotBytes = 16;
    internal const int EntryHeaderBytes = 17;

    /// <summary>No log reaches a higher index or segment number. The limit keeps sums from overflowing.</summary>
    internal const ulong PositionMax = long.MaxValue;

    /// <summary>Returns why a payload is invalid for its record type, or null if it is valid.</summary>
    internal static string? FindProblem(WalRecordType type, ReadOnlySpan<byte> payload)
    {
        int bytesMin = type switch
        {
            WalRecordType.Metadata => MetadataBytes,
            WalRecordType.Entry => EntryHeaderBytes,
            WalRecordType.HardState => HardStateBytes,
            WalRecordType.Snapshot => SnapshotBytes,
            _ => 0,
        };
        if (payload.Length < bytesMin)
            return $"a record of type {type} has {payload.Length} bytes, but needs {bytesMin}";
        if (type == WalRecordType.Entry && payload[16] > (byte)EntryType.ConfChangeV2)
            return $"entry {ReadEntryIndex(payload)} has the unknown type {payload[16]}";
        if (type == WalRecordType.Snapshot && ReadSnapshot(payload).Index > PositionMax)
            return $"the snapshot index {ReadSnapshot(payload).Index} is out of range";
        return null;
    }

    internal static void Write(Span<byte> payload, in WalMetadata metadata)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(payload, metadata.MemberId);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[8..], metadata.ClusterId);
    }

    internal static void Write(Span<byte> payload, in HardState state)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(payload, state.Term);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[8..], state.Vote);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[16..], state.Commit);
    }

    internal static void Write(Span<byte> payload, in WalSnapshotMark mark)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(payload, mark.Index);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[8..], mark.Term);
    }

    internal static void Write(Span<byte> payload, in Entry entry)
    {
        WriteHeader(payload, entry);
        entry.Data.Span.CopyTo(payload[EntryHeaderBytes..]);
    }

    /// <summary>Writes an entry's index, term and type, but not its data.</summary>
    internal static void WriteHeader(Span<byte> payload, in Entry entry)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(payload, entry.Index);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[8..], entry.Term);
        payload[16] = (byte)entry.Type;
    }

    internal static WalMetadata ReadMetadata(ReadOnlySpan<byte> payload) =>
        new(BinaryPrimitives.ReadUInt64LittleEndian(payload), BinaryPrimitives.ReadUInt64LittleEndian(payload[8..]));

    internal static HardState ReadHardState(ReadOnlySpan<byte> payload) => new(
        BinaryPrimitives.ReadUInt64LittleEndian(payload),
        BinaryPrimitives.ReadUInt64LittleEndian(payload[8..]),
        BinaryPrimitives.ReadUInt64LittleEndian(payload[16..]));

    internal static WalSnapshotMark ReadSnapshot(ReadOnlySpan<byte> payload) =>
        new(BinaryPrimitives.ReadUInt64LittleEndian(payload), BinaryPrimitives.ReadUInt64LittleEndian(payload[8..]));

    internal static ulong ReadEntryIndex(ReadOnlySpan<byte> payload) => BinaryPrimitives.ReadUInt64LittleEndian(payload);

    internal static ulong ReadEntryTerm(ReadOnlySpan<byte> payload) =>
        BinaryPrimitives.ReadUInt64LittleEndian(payload[8..]);

    /// <summary>Decodes an entry. The data is copied, because the reader reuses its buffer.</summary>
    internal static Entry ReadEntry(ReadOnlySpan<byte> payload) => new(
        (EntryType)payload[16], ReadEntryTerm(payload), ReadEntryIndex(payload), payload[EntryHeaderBytes..].ToArray());
}
