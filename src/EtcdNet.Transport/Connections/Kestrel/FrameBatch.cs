using System.Buffers;
using System.Buffers.Binary;
using EtcdNet.Transport.Connections.Http2;

namespace EtcdNet.Transport.Connections.Kestrel;

/// <summary>The frames that Kestrel reads next. It holds memory only until Kestrel has consumed them.</summary>
internal sealed class FrameBatch(ConnectionArrays arrays)
{
    private const int ArrayBytesMin = 4 << 10;

    private byte[] _array = [];
    private int _start;
    private int _end;

    public int Length => _end - _start;

    public ReadOnlySequence<byte> Bytes => new(_array, _start, Length);

    /// <summary>Makes room for more bytes.</summary>
    public void Reserve(int bytes)
    {
        if (_array.Length - _end >= bytes)
            return;
        int length = Length;
        byte[] larger = arrays.Rent(Math.Max(ArrayBytesMin, Math.Max(2 * length, length + bytes)));
        _array.AsSpan(_start, length).CopyTo(larger);
        Clear();
        (_array, _end) = (larger, length);
    }

    /// <summary>Appends bytes unchanged.</summary>
    public void Add(ReadOnlySpan<byte> bytes)
    {
        Reserve(bytes.Length);
        bytes.CopyTo(_array.AsSpan(_end));
        _end += bytes.Length;
    }

    /// <summary>Appends bytes unchanged.</summary>
    public void Add(in ReadOnlySequence<byte> bytes)
    {
        int length = (int)bytes.Length;
        Reserve(length);
        bytes.CopyTo(_array.AsSpan(_end));
        _end += length;
    }

    /// <summary>Appends a frame.</summary>
    public void Add(FrameType type, int flags, int stream, ReadOnlySpan<byte> payload)
    {
        Reserve(FrameHeader.Size + payload.Length);
        new FrameHeader(payload.Length, type, (byte)flags, stream).Write(_array.AsSpan(_end));
        _end += FrameHeader.Size;
        Add(payload);
    }

    /// <summary>Appends an RST_STREAM frame, which makes Kestrel cancel the stream and forget it.</summary>
    public void AddReset(int stream)
    {
        Span<byte> code = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(code, (int)Http2Error.Cancel);
        Add(FrameType.Reset, 0, stream, code);
    }

    /// <summary>Removes the bytes that Kestrel has read.</summary>
    public void Consume(int bytes)
    {
        _start += bytes;
        if (_start == _end)
            Clear();
    }

    public void Clear()
    {
        if (_array.Length > 0)
            arrays.Return(_array);
        (_array, _start, _end) = ([], 0, 0);
    }
}
