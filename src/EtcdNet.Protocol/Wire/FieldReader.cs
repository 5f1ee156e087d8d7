using System.Buffers.Binary;
using Google.Protobuf;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Reads the fields of a serialized protobuf message without allocating. On malformed input, methods return false and
/// leave the position undefined. Groups are skipped without recursion, at any nesting depth.
/// </summary>
public ref struct FieldReader(ReadOnlySpan<byte> bytes)
{
    /// <summary>The maximum length of a varint in bytes.</summary>
    public const int VarintBytesMax = 10;

    private readonly ReadOnlySpan<byte> _bytes = bytes;
    private int _position;

    /// <summary>The number of bytes consumed.</summary>
    public readonly int Position => _position;

    /// <summary>True once all fields have been read.</summary>
    public readonly bool AtEnd => _position == _bytes.Length;

    /// <summary>Reads a tag, which holds a field number and a wire type.</summary>
    public bool TryReadTag(out uint tag)
    {
        bool read = TryReadVarint(out ulong value);
        tag = (uint)value;
        return read && WireFormat.GetTagFieldNumber(tag) > 0;
    }

    /// <summary>Reads a varint.</summary>
    public bool TryReadVarint(out ulong value)
    {
        // Most tags, lengths and numbers are one byte.
        int position = _position;
        if ((uint)position < (uint)_bytes.Length && _bytes[position] is < 0x80 and byte only)
        {
            value = only;
            _position = position + 1;
            return true;
        }
        return TryReadLongVarint(out value);
    }

    /// <summary>Reads the number after a tag: eight bytes for the fixed64 wire type, and otherwise a varint.</summary>
    public bool TryReadNumber(uint tag, out ulong value) =>
        WireFormat.GetTagWireType(tag) == WireFormat.WireType.Fixed64
            ? BinaryPrimitives.TryReadUInt64LittleEndian(_bytes[_position..], out value) && TryAdvance(sizeof(ulong))
            : TryReadVarint(out value);

    /// <summary>Reads a length-delimited value.</summary>
    public bool TryReadBytes(out ReadOnlySpan<byte> value)
    {
        value = default;
        if (!TryReadVarint(out ulong length) || length > (ulong)(_bytes.Length - _position))
            return false;
        value = _bytes.Slice(_position, (int)length);
        _position += (int)length;
        return true;
    }

    /// <summary>
    /// Skips the value of the field whose tag was just read. As in etcd, a group's end tag may have a different field
    /// number than its start tag.
    /// </summary>
    public bool TrySkip(uint tag)
    {
        int groups = 0;
        while (true)
        {
            bool passed = WireFormat.GetTagWireType(tag) switch
            {
                WireFormat.WireType.Varint => TryReadVarint(out _),
                WireFormat.WireType.Fixed64 => TryAdvance(sizeof(ulong)),
                WireFormat.WireType.LengthDelimited => TryReadBytes(out _),
                WireFormat.WireType.StartGroup => ++groups > 0,
                WireFormat.WireType.EndGroup => --groups >= 0,
                WireFormat.WireType.Fixed32 => TryAdvance(sizeof(uint)),
                _ => false,
            };
            if (!passed)
                return false;
            if (groups == 0)
                return true;
            if (!TryReadTag(out tag))
                return false;
        }
    }

    /// <summary>Like <see cref="TrySkip"/>, but returns false for a group.</summary>
    public bool TrySkipPlain(ulong tag) =>
        WireFormat.GetTagWireType((uint)tag) != WireFormat.WireType.StartGroup && TrySkip((uint)tag);

    private bool TryReadLongVarint(out ulong value)
    {
        ulong number = 0;
        int position = _position;
        for (int shift = 0; shift < 7 * VarintBytesMax && (uint)position < (uint)_bytes.Length; shift += 7)
        {
            byte next = _bytes[position++];
            number |= (ulong)(next & 0x7f) << shift;
            if (next < 0x80)
            {
                _position = position;
                value = number;
                return true;
            }
        }
        value = 0;
        return false;
    }

    private bool TryAdvance(int count)
    {
        if (count > _bytes.Length - _position)
            return false;
        _position += count;
        return true;
    }
}
