using System.Buffers.Binary;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Memory;

namespace EtcdNet.Peer.Wire;

/// <summary>
/// Reads numbers and length-prefixed blocks from a stream through a buffer. Memory use grows with the received bytes,
/// never with a declared length. One reader at a time.
/// </summary>
/// <param name="stream">The source stream.</param>
/// <param name="waiting">Called with true before each read of the stream, and with false after it.</param>
internal sealed class PeerFrameReader(Stream stream, Action<bool>? waiting = null) : IDisposable
{
    /// <summary>etcd's limit for one message: 512 MiB.</summary>
    public const ulong MaxFrame = 512ul << 20;

    private const int BufferSize = 64 << 10;

    // Large enough for the default request limit, so that such an entry is not copied.
    private const int FirstBlock = 1600 << 10;

    private byte[] _buffer = BoundedArrayPool.Instance.Rent(BufferSize);
    private int _start;
    private int _end;

    /// <summary>Bytes taken from the stream so far.</summary>
    public long Received { get; private set; }

    /// <summary>Waits for the next byte; false at the end of the stream.</summary>
    public ValueTask<bool> HasMoreAsync(CancellationToken cancellation) => HasAsync(1, cancellation);

    /// <exception cref="EndOfStreamException">The stream ended.</exception>
    public async ValueTask<byte> ReadByteAsync(CancellationToken cancellation)
    {
        if (!await HasAsync(1, cancellation).ConfigureAwait(false))
            throw new EndOfStreamException("the stream ended");
        return _buffer[_start++];
    }

    /// <exception cref="EndOfStreamException">The stream ended.</exception>
    public async ValueTask<ulong> ReadUInt64Async(CancellationToken cancellation)
    {
        if (!await HasAsync(sizeof(ulong), cancellation).ConfigureAwait(false))
            throw new EndOfStreamException("the stream ended");
        var value = BinaryPrimitives.ReadUInt64BigEndian(_buffer.AsSpan(_start));
        _start += sizeof(ulong);
        return value;
    }

    /// <summary>Reads a length-prefixed block into a new array.</summary>
    /// <exception cref="InvalidDataException">The length is above <see cref="MaxFrame"/> or the heap.</exception>
    /// <exception cref="EndOfStreamException">The stream ended.</exception>
    public async ValueTask<byte[]> ReadBlockAsync(CancellationToken cancellation)
    {
        var length = await ReadUInt64Async(cancellation).ConfigureAwait(false);
        // While the block grows for the last time, at least half of it exists twice.
        if (length > MaxFrame || HeapCapacity.IsExceededBy((long)length * 3 / 2))
            throw new InvalidDataException($"a message of {length} bytes");
        byte[] block = LargeObjects.NewBytes(Math.Min((int)length, FirstBlock));
        var done = 0;
        while (true)
        {
            done += await FillBlockAsync(block.AsMemory(done), cancellation).ConfigureAwait(false);
            if (done == (int)length)
                return block;
            LargeObjects.Grow(ref block, (int)Math.Min((long)length, 2L * block.Length));
        }
    }

    /// <summary>Reads a block into the given arena if it is completely buffered. Returns false otherwise.</summary>
    public bool TryReadBlock(EntryArena memory, out ReadOnlyMemory<byte> block)
    {
        block = default;
        var arrived = _buffer.AsSpan(_start, _end - _start);
        if (arrived.Length < sizeof(ulong))
            return false;
        var length = BinaryPrimitives.ReadUInt64BigEndian(arrived);
        if (length > (ulong)(arrived.Length - sizeof(ulong)))
            return false;
        var taken = memory.Take((int)length);
        arrived.Slice(sizeof(ulong), (int)length).CopyTo(taken.Span);
        _start += sizeof(ulong) + (int)length;
        block = taken;
        return true;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        var buffer = Interlocked.Exchange(ref _buffer, []);
        if (buffer.Length > 0)
            BoundedArrayPool.Instance.Return(buffer);
    }

    private async ValueTask<int> FillBlockAsync(Memory<byte> block, CancellationToken cancellation)
    {
        var buffered = Math.Min(block.Length, _end - _start);
        _buffer.AsSpan(_start, buffered).CopyTo(block.Span);
        _start += buffered;
        for (var done = buffered; done < block.Length;)
        {
            var count = EndRead(await BeginReadAsync(block[done..], cancellation).ConfigureAwait(false));
            done += count > 0 ? count : throw new EndOfStreamException("the stream ended within a message");
        }

        return block.Length;
    }

    private ValueTask<bool> HasAsync(int count, CancellationToken cancellation) =>
        _end - _start >= count ? new(true) : FillAsync(count, cancellation);

    private async ValueTask<bool> FillAsync(int count, CancellationToken cancellation)
    {
        _buffer.AsSpan(_start, _end - _start).CopyTo(_buffer);
        (_start, _end) = (0, _end - _start);
        while (_end < count)
        {
            var got = EndRead(await BeginReadAsync(_buffer.AsMemory(_end), cancellation).ConfigureAwait(false));
            if (got == 0)
                return false;
            _end += got;
        }

        return true;
    }

    // A read is split in two, because one async method would allocate for every message that it waits for.
    private ValueTask<int> BeginReadAsync(Memory<byte> into, CancellationToken cancellation)
    {
        waiting?.Invoke(true);
        return stream.ReadAsync(into, cancellation);
    }

    private int EndRead(int count)
    {
        waiting?.Invoke(false);
        Received += count;
        return count;
    }
}
