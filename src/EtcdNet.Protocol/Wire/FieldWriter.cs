using System.Runtime.CompilerServices;
using Google.Protobuf;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Serializes protobuf fields without a message object. Like generated code, it omits zero and empty fields. The caller
/// must write fields in field number order and supply a buffer that is large enough.
/// </summary>
public ref struct FieldWriter(Span<byte> buffer)
{
    private readonly Span<byte> _buffer = buffer;

    /// <summary>The number of bytes written.</summary>
    public int Position { readonly get; private set; }

    /// <summary>Writes a varint field.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteNumber(int field, ulong value)
    {
        if (value == 0)
            return;
        WriteVarint((uint)field << 3 | (uint)WireFormat.WireType.Varint);
        WriteVarint(value);
    }

    /// <summary>Writes a length-delimited field.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteBytes(int field, ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
            return;
        WriteVarint((uint)field << 3 | (uint)WireFormat.WireType.LengthDelimited);
        WriteVarint((uint)value.Length);
        value.CopyTo(_buffer[Position..]);
        Position += value.Length;
    }

    /// <summary>Writes a varint at a position of any buffer, and returns the position after it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int WriteVarint(Span<byte> destination, int position, ulong value)
    {
        for (; value >= 0x80; value >>= 7)
            destination[position++] = (byte)(value | 0x80);
        destination[position] = (byte)value;
        return position + 1;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void WriteVarint(ulong value) => Position = WriteVarint(_buffer, Position, value);
}
