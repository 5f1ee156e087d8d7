using System.Buffers;

namespace EtcdNet.Http2.Protocol;

/// <summary>
/// What a handler has written and the connection has not taken yet: a chain of blocks with one writer and, at the same time, one reader. How many
/// bytes the reader may take is agreed on elsewhere, under a lock.
/// </summary>
internal sealed class BodyBuffer
{
    /// <summary>Enough for the answer to a write.</summary>
    public const int OwnBytes = 64;

    private const int BlockBytesMin = 4 << 10;
    private const int BlockBytesMax = 64 << 10;

    // For a body that begins with little: it lies beside its stream, and costs no visit to the pool.
    private readonly Block _own = new(new byte[OwnBytes]);
    private Block? _head;
    private Block? _tail;
    private int _written; // in the tail
    private long _full; // written to blocks before the tail
    private long _taken;

    /// <summary>Room for at least so many bytes, and for one.</summary>
    public Memory<byte> GetMemory(int sizeHint)
    {
        sizeHint = Math.Max(sizeHint, 1);
        if (_tail is null || _tail.Bytes.Length - _written < sizeHint)
            AddBlock(sizeHint);
        return _tail!.Bytes.AsMemory(_written);
    }

    public void Advance(int count) => _written += count;

    /// <summary>Takes the next bytes.</summary>
    public void Take(Span<byte> target)
    {
        while (!target.IsEmpty)
        {
            Block head = _head!;
            // The end is known when there is a next one; until then all that may be taken is in this one.
            Block? next = Volatile.Read(ref head.Next);
            int count = next is null ? target.Length : Math.Min(target.Length, head.End - head.Start);
            head.Bytes.AsSpan(head.Start, count).CopyTo(target);
            head.Start += count;
            target = target[count..];
            Volatile.Write(ref _taken, _taken + count);
            if (next is not null && head.Start == head.End)
            {
                // The own block stays, and must not keep all that came after it.
                (_head, head.Next) = (next, null);
                GiveBack(head);
            }
        }
    }

    /// <summary>Gives the memory back if everything has been taken: a stream may wait for hours until it writes again. Nobody writes or takes.</summary>
    public void ReleaseTaken()
    {
        // There may be bytes that the reader has not been told of.
        if (_tail is { } tail && ReferenceEquals(_head, tail) && tail.Start == _written)
            Release();
    }

    /// <summary>Gives the memory back. Nobody writes or takes.</summary>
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
        // A large body comes in few large pieces, a small one costs little, and so do thousands of streams that are a little behind.
        _full += _written;
        long waiting = _full - Volatile.Read(ref _taken);
        int size = (int)Math.Clamp(waiting, BlockBytesMin, BlockBytesMax);
        Block block = _tail is null && sizeHint <= OwnBytes ? _own : new Block(ArrayPool<byte>.Shared.Rent(Math.Max(size, sizeHint)));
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
            ArrayPool<byte>.Shared.Return(block.Bytes);
    }

    private sealed class Block(byte[] bytes)
    {
        public readonly byte[] Bytes = bytes;
        public int Start;
        public int End;
        public Block? Next;
    }
}
