using System.Buffers;
using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>The fields of a stored record; the spans point into the record.</summary>
internal ref struct RecordFields
{
    public ReadOnlySpan<byte> Key;
    public ReadOnlySpan<byte> Value;
    public long CreateRevision;
    public long ModRevision;
    public long Version;
    public long Lease;
}

/// <summary>
/// Reads and writes a serialized mvccpb.KeyValue without creating a message object. This avoids copying the key, which
/// is already in the index, and copies the value only once.
/// </summary>
internal static class KeyValueCodec
{
    // The maximum size of a record without its key and value bytes: six tags, each followed by a varint.
    private const int NumbersBytesMax = 6 * (1 + FieldReader.VarintBytesMax);

    /// <summary>
    /// Encodes a record. The bytes must equal those that the generated protobuf serializer writes, because members
    /// compare hashes of their stores.
    /// </summary>
    public static void Encode(in RecordFields fields, IBufferWriter<byte> record)
    {
        var writer = new FieldWriter(record.GetSpan(fields.Key.Length + fields.Value.Length + NumbersBytesMax));
        writer.WriteBytes(KeyValue.KeyFieldNumber, fields.Key);
        writer.WriteNumber(KeyValue.CreateRevisionFieldNumber, (ulong)fields.CreateRevision);
        writer.WriteNumber(KeyValue.ModRevisionFieldNumber, (ulong)fields.ModRevision);
        writer.WriteNumber(KeyValue.VersionFieldNumber, (ulong)fields.Version);
        writer.WriteBytes(KeyValue.ValueFieldNumber, fields.Value);
        writer.WriteNumber(KeyValue.LeaseFieldNumber, (ulong)fields.Lease);
        record.Advance(writer.Position);
    }

    /// <summary>Decodes a record. Returns false if the bytes are not a valid KeyValue.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> record, out RecordFields fields)
    {
        fields = default;
        var reader = new FieldReader(record);
        while (!reader.AtEnd)
        {
            if (!reader.TryReadTag(out uint tag))
                return false;
            int field = WireFormat.GetTagFieldNumber(tag);
            if (WireFormat.GetTagWireType(tag) == WireFormat.WireType.LengthDelimited)
            {
                if (!reader.TryReadBytes(out ReadOnlySpan<byte> bytes))
                    return false;
                SetBytes(ref fields, field, bytes);
            }
            else
            {
                // All other KeyValue fields are varints.
                if (WireFormat.GetTagWireType(tag) != WireFormat.WireType.Varint || !reader.TryReadVarint(out ulong number))
                    return false;
                SetNumber(ref fields, field, (long)number);
            }
        }
        return true;
    }

    /// <summary>
    /// Returns true if a record holds the given version of a key, with its fields in canonical order. It is faster than
    /// <see cref="TryDecode"/>, which accepts any order.
    /// </summary>
    public static bool IsExactly(
        ReadOnlySpan<byte> record, ReadOnlySpan<byte> key, in KeyVersion version, out ReadOnlySpan<byte> value)
    {
        value = default;
        int at = SkipField(record, 0, KeyValue.KeyFieldNumber << 3 | (int)WireFormat.WireType.LengthDelimited, key.Length);
        if (at < 0 || !record[at..].StartsWith(key))
            return false;
        at = SkipField(record, at + key.Length, KeyValue.CreateRevisionFieldNumber << 3, version.Create);
        at = SkipField(record, at, KeyValue.ModRevisionFieldNumber << 3, version.Main);
        at = SkipField(record, at, KeyValue.VersionFieldNumber << 3, version.Version);
        if (at < 0)
            return false;
        if (at < record.Length && record[at] == (KeyValue.ValueFieldNumber << 3 | (int)WireFormat.WireType.LengthDelimited))
        {
            var field = new FieldReader(record[(at + 1)..]);
            if (!field.TryReadBytes(out value))
                return false;
            at += 1 + field.Position;
        }
        return version.HasLease ? IsLease(new FieldReader(record[at..]), version.Lease) : at == record.Length;
    }

    private static bool IsLease(FieldReader rest, long expected) =>
        rest.TryReadTag(out uint tag) && tag == KeyValue.LeaseFieldNumber << 3 && rest.TryReadVarint(out ulong lease)
        && (long)lease == expected && rest.AtEnd;

    /// <summary>
    /// Returns the position after the expected tag and varint, or −1 if they do not match or <c>at</c> is −1.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int SkipField(ReadOnlySpan<byte> record, int at, int tag, long number)
    {
        if ((uint)at >= (uint)record.Length || record[at] != tag)
            return -1;
        for (at++; (uint)at < (uint)record.Length; at++, number >>= 7)
        {
            if (number < 0x80)
                return record[at] == number ? at + 1 : -1;
            if (record[at] != (byte)(number | 0x80))
                break;
        }
        return -1;
    }

    private static void SetNumber(ref RecordFields fields, int field, long number)
    {
        switch (field)
        {
            case KeyValue.CreateRevisionFieldNumber: fields.CreateRevision = number; break;
            case KeyValue.ModRevisionFieldNumber: fields.ModRevision = number; break;
            case KeyValue.VersionFieldNumber: fields.Version = number; break;
            case KeyValue.LeaseFieldNumber: fields.Lease = number; break;
        }
    }

    private static void SetBytes(ref RecordFields fields, int field, ReadOnlySpan<byte> bytes)
    {
        if (field == KeyValue.KeyFieldNumber)
            fields.Key = bytes;
        else if (field == KeyValue.ValueFieldNumber)
            fields.Value = bytes;
    }
}
