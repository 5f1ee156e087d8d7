using System.Buffers;
using EtcdNet.Api.Http;

namespace EtcdNet.Api.Gateway;

/// <summary>A growable byte buffer backed by a pooled array.</summary>
internal sealed class PooledBuffer : IBufferWriter<byte>, IDisposable
{
    private const int FirstBytes = 1024;

    private byte[] _bytes = HttpMemory.Rent(FirstBytes);
    private int _length;

    /// <summary>What was written; valid until the next write.</summary>
    public ReadOnlyMemory<byte> Written => _bytes.AsMemory(0, _length);

    public int Capacity => _bytes.Length;

    public void Advance(int count) => _length += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureCapacity(Math.Max(sizeHint, 1));
        return _bytes.AsMemory(_length);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        EnsureCapacity(Math.Max(sizeHint, 1));
        return _bytes.AsSpan(_length);
    }

    public void Append(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(GetSpan(bytes.Length));
        _length += bytes.Length;
    }

    /// <summary>Discards what was written and keeps the array.</summary>
    public void Clear() => _length = 0;

    /// <summary>Enlarges the array to at least this size.</summary>
    public void GrowTo(long capacity)
    {
        if (capacity <= _bytes.Length)
            return;
        byte[] larger = HttpMemory.Rent(checked((int)capacity));
        Written.Span.CopyTo(larger);
        HttpMemory.Return(_bytes);
        _bytes = larger;
    }

    public void Dispose()
    {
        HttpMemory.Return(_bytes);
        _bytes = [];
        _length = 0;
    }

    private void EnsureCapacity(int more)
    {
        if (_bytes.Length - _length < more)
            GrowTo(Math.Max((long)_length + more, Math.Min(2L * _bytes.Length, Array.MaxLength)));
    }
}
