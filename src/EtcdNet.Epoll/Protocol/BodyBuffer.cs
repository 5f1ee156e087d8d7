namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Buffers the response bytes that a handler has written and the connection has not taken yet. It is a chain of blocks
/// with one writer and one concurrent reader. <see cref="FrameWriter"/> tracks, under its lock, how many bytes the
/// reader may take.
/// </summary>
internal sealed class BodyBuffer(ConnectionArrays arrays = default)
{
    /// <summary>
    /// The size of the first block, which is allocated with the buffer. It fits the response to a write such as Put.
    /// </summary>
    public const int OwnBytes = 64;

    private const int BlockBytesMin = 4 << 10;
    private const int BlockBytesMax = 64 << 10;

    // The first block of a small body. It is allocated with the stream, so it needs no pool access.
    private readonly Block _own = new(new byte[OwnBytes]);
    private Block? _head;
    private Block? _tail;
    private int _written; // in the tail
    private long _full; // written to blocks before the tail
    private long _taken;

    /// <summary>Returns a buffer of at least the requested size, and of at least one byte.</summary>
    public Memory<byte> GetMemory(int sizeHint)
    {
        sizeHint = Math.Max(sizeHint, 1);
        if (_tail is null || _tail.Bytes.Length - _written < sizeHint)
            AddBlock(sizeHint);
        return _tail!.Bytes.AsMemory(_written);
    }

    public void Advance(int count) => _written += count;

    /// <summary>Moves the next bytes of the body into the target.</summary>
    public void Take(Span<byte> target)
    {
        while (!target.IsEmpty)
        {
            Block head = _head!;
            // A block's End is valid only once it has a successor. Until then, all readable bytes are in this block.
            Block? next = Volatile.Read(ref head.Next);
            int count = next is null ? target.Length : Math.Min(target.Length, head.End - head.Start);
            head.Bytes.AsSpan(head.Start, count).CopyTo(target);
            head.Start += count;
            target = target[count..];
            Volatile.Write(ref _taken, _taken + count);
            if (next is not null && head.Start == head.End)
            {
                // Unlink the block. The first one lives as long as this buffer and would keep its successors alive.
                (_head, head.Next) = (next, null);
                GiveBack(head);
            }
        }
    }

    /// <summary>
    /// Frees the memory if all bytes have been taken, because a stream may stay idle for hours. Must not run
    /// concurrently with a write or a read.
    /// </summary>
    public void ReleaseTaken()
    {
        // The tail may hold bytes that have not been flushed to the reader yet.
        if (_tail is { } tail && ReferenceEquals(_head, tail) && tail.Start == _written)
            Release();
    }

    /// <summary>Frees the memory. Must not run concurrently with a write or a read.</summary>
    public void Release()
    {
        for (Block? block = _head; block is not null; block = block.Next)
            GiveBack(block);
        _head = _tail = null;
        (_own.Start, _own.Next) = (0, null);
        (_written, _full, _taken) = (0, 0, 0);
    }

    private void AddBlock(int sizeHint)
    {
        // Block size grows with the backlog. A large body gets a few large blocks, while small bodies and thousands of
        // slightly lagging streams use little memory.
        _full += _written;
        long waiting = _full - Volatile.Read(ref _taken);
        int size = (int)Math.Clamp(waiting, BlockBytesMin, BlockBytesMax);
        Block block = _tail is null && sizeHint <= OwnBytes ? _own : new Block(arrays.Rent(Math.Max(size, sizeHint)));
        if (_tail is { } tail)
        {
            tail.End = _written;
            Volatile.Write(ref tail.Next, block);
        }
        else
        {
            _head = block;
        }
        _tail = block;
        _written = 0;
    }

    private void GiveBack(Block block)
    {
        if (block != _own)
            arrays.Return(block.Bytes);
    }

    private sealed class Block(byte[] bytes)
    {
        public readonly byte[] Bytes = bytes;
        public int Start;
        public int End;
        public Block? Next;
    }
}
