using System.Buffers;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Peer.Wire;

/// <summary>
/// Writes protobuf fields and big-endian numbers into a buffer writer, without a copy in between. Unlike
/// <see cref="FieldWriter"/>, it writes zeros and needs no contiguous buffer. Call <see cref="Commit"/> at the end.
/// </summary>
internal ref struct WireWriter(IBufferWriter<byte> output)
{
    private const int Chunk = 512;

    private Span<byte> _free;
    private int _used;

    /// <summary>Bytes written since the start.</summary>
    public long Written { get; private set; }

    public void Byte(byte value)
    {
        Reserve(1);
        _free[_used++] = value;
        Written++;
    }

    public void UInt64BigEndian(ulong value)
    {
        Reserve(sizeof(ulong));
        System.Buffers.Binary.BinaryPrimitives.WriteUInt64BigEndian(_free[_used..], value);
        _used += sizeof(ulong);
        Written += sizeof(ulong);
    }

    /// <summary>Writes a varint field (wire type 0).</summary>
    public void Field(byte tag, ulong value)
    {
        Byte(tag);
        Varint(value);
    }

    /// <summary>Writes a length-delimited field (wire type 2).</summary>
    public void Field(byte tag, ReadOnlySpan<byte> value)
    {
        Byte(tag);
        Varint((ulong)value.Length);
        Raw(value);
    }

    public void Varint(ulong value)
    {
        Reserve(FieldReader.VarintBytesMax);
        var start = _used;
        _used = FieldWriter.WriteVarint(_free, start, value);
        Written += _used - start;
    }

    public void Raw(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length <= _free.Length - _used)
        {
            bytes.CopyTo(_free[_used..]);
            _used += bytes.Length;
        }
        else
        {
            Commit();
            output.Write(bytes);
        }

        Written += bytes.Length;
    }

    /// <summary>Hands everything written so far to the output.</summary>
    public void Commit()
    {
        // Skip Advance if nothing was written: an IBufferWriter may throw if it is called before GetSpan.
        if (_used > 0)
            output.Advance(_used);
        _free = default;
        _used = 0;
    }

    private void Reserve(int count)
    {
        if (count <= _free.Length - _used)
            return;
        Commit();
        _free = output.GetSpan(Chunk);
    }
}
