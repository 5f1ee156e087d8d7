using System.Runtime.CompilerServices;
using Google.Protobuf;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Marshals fields without a message object, into the same bytes as generated code: a field that is zero or empty is left out.
/// The caller writes fields in the order of their numbers.
/// </summary>
/// <param name="room">Large enough for all of them.</param>
public ref struct FieldWriter(Span<byte> room)
{
    private readonly Span<byte> _room = room;

    /// <summary>Bytes that were written.</summary>
    public int Position { readonly get; private set; }

    /// <summary>Writes a field that is a varint.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteNumber(int field, ulong value)
    {
        if (value == 0)
            return;
        WriteVarint((uint)field << 3 | (uint)WireFormat.WireType.Varint);
        WriteVarint(value);
    }

    /// <summary>Writes a field of bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteBytes(int field, ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
            return;
        WriteVarint((uint)field << 3 | (uint)WireFormat.WireType.LengthDelimited);
        WriteVarint((uint)value.Length);
        value.CopyTo(_room[Position..]);
        Position += value.Length;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void WriteVarint(ulong value)
    {
        int position = Position;
        for (; value >= 0x80; value >>= 7)
            _room[position++] = (byte)(value | 0x80);
        _room[position] = (byte)value;
        Position = position + 1;
    }
}
