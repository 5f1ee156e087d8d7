using System.Buffers;
using EtcdNet.Memory;
using EtcdNet.StateMachine;

namespace EtcdNet.Core.Services;

/// <summary>
/// A buffer of pooled chunks, so that a response of several hundred kilobytes creates no garbage. Not thread-safe.
/// </summary>
internal sealed class PooledChunks : IPooledBufferWriter, IDisposable
{
    private const int ChunkBytes = 64 << 10;

    private readonly List<(byte[] Bytes, int Length)> _full = [];
    private byte[]? _current;
    private int _written;
    private int _piece;
    private int _copied; // bytes already copied from that chunk

    /// <summary>Bytes written.</summary>
    public long Length { get; private set; }

    /// <summary>The size of the rented arrays.</summary>
    public long Capacity => _full.Sum(static chunk => (long)chunk.Bytes.Length) + (_current?.Length ?? 0);

    /// <summary>The written bytes, which are valid until the buffer is changed.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Chunks => _full
        .Select(static chunk => new ReadOnlyMemory<byte>(chunk.Bytes, 0, chunk.Length))
        .Append(_current.AsMemory(0, _written));

    /// <inheritdoc/>
    public void Advance(int count)
    {
        _written += count;
        Length += count;
    }

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        sizeHint = Math.Max(sizeHint, 1);
        if (_current is not null && _current.Length - _written >= sizeHint)
            return _current.AsMemory(_written);
        FinishChunk();
        _current = BoundedArrayPool.Instance.Rent(Math.Max(ChunkBytes, sizeHint));
        return _current;
    }

    /// <inheritdoc/>
    public Span<byte> GetSpan(int sizeHint = 0) => _current is not null && _current.Length - _written > sizeHint ? _current.AsSpan(_written) : GetMemory(sizeHint).Span;

    /// <inheritdoc/>
    public void Append(byte[] rented, int count)
    {
        FinishChunk();
        _full.Add((rented, count));
        Length += count;
    }

    /// <summary>
    /// Copies up to <c>bytesMax</c> further bytes to a destination. Do not write to this buffer after the first call.
    /// </summary>
    /// <returns>The number of bytes copied, or 0 at the end.</returns>
    public int CopyNext(IBufferWriter<byte> destination, int bytesMax)
    {
        while (_piece <= _full.Count)
        {
            (byte[]? bytes, int length) = _piece < _full.Count ? _full[_piece] : (_current, _written);
            int count = Math.Min(length - _copied, bytesMax);
            if (count > 0)
            {
                destination.Write(bytes.AsSpan(_copied, count));
                _copied += count;
                return count;
            }
            (_piece, _copied) = (_piece + 1, 0);
        }
        return 0;
    }

    /// <summary>Empties the buffer and keeps one chunk for reuse.</summary>
    public void Clear()
    {
        // Returning an array can allocate, so the list must not keep it if a later return fails.
        for (int last = _full.Count - 1; last >= 0; last--)
        {
            byte[] bytes = _full[last].Bytes;
            _full.RemoveAt(last);
            BoundedArrayPool.Instance.Return(bytes);
        }
        (_written, Length, _piece, _copied) = (0, 0, 0, 0);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        Clear();
        if (_current is not null)
            BoundedArrayPool.Instance.Return(_current);
        _current = null;
    }

    // The chunk has only one owner, so Dispose returns it once even if the next allocation fails.
    private void FinishChunk()
    {
        if (_current is not null)
            _full.Add((_current, _written));
        (_current, _written) = (null, 0);
    }
}
