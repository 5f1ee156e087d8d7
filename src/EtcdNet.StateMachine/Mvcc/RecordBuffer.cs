using System.Buffers;
using EtcdNet.Memory;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// A buffer for one record. It uses pooled arrays, so large records create no garbage. It can be reused after
/// <see cref="Dispose"/>. Not thread-safe.
/// </summary>
public sealed class RecordBuffer : IBufferWriter<byte>, IDisposable
{
    private const int SmallestCapacity = 1024;
    private byte[] _bytes = [];
    private int _written;

    /// <summary>The bytes written since <see cref="Clear"/>.</summary>
    public ReadOnlySpan<byte> WrittenSpan => _bytes.AsSpan(0, _written);

    /// <summary>The written bytes as memory, valid until the buffer is next used.</summary>
    public ReadOnlyMemory<byte> WrittenMemory => _bytes.AsMemory(0, _written);

    /// <summary>The size of the underlying array.</summary>
    public int Capacity => _bytes.Length;

    /// <summary>Discards the written bytes.</summary>
    public void Clear() => _written = 0;

    /// <inheritdoc/>
    public void Advance(int count) => _written = checked(_written + count);

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        int needed = _written + Math.Max(sizeHint, 1);
        if (needed > _bytes.Length)
            Grow(Math.Max(needed, SmallestCapacity));
        return _bytes.AsMemory(_written);
    }

    /// <inheritdoc/>
    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <summary>Transfers the written bytes and their array to another writer.</summary>
    public void MoveTo(IPooledBufferWriter destination)
    {
        destination.Append(_bytes, _written);
        (_bytes, _written) = ([], 0);
    }

    /// <summary>Returns the array to the pool.</summary>
    public void Dispose()
    {
        if (_bytes.Length > 0)
            BoundedArrayPool.Instance.Return(_bytes);
        (_bytes, _written) = ([], 0);
    }

    private void Grow(int capacity)
    {
        byte[] grown = BoundedArrayPool.Instance.Rent(capacity);
        WrittenSpan.CopyTo(grown);
        if (_bytes.Length > 0)
            BoundedArrayPool.Instance.Return(_bytes);
        _bytes = grown;
    }
}
