using System.Buffers;

namespace EtcdNet.Epoll.Tests;

/// <summary>A pool that counts its rented blocks. A block holds garbage after it is returned.</summary>
internal sealed class CountedMemory : MemoryPool<byte>
{
    private int _rented;

    public int Rented => Volatile.Read(ref _rented);

    public override int MaxBufferSize => 4096;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        Interlocked.Increment(ref _rented);
        return new Block(this);
    }

    protected override void Dispose(bool disposing)
    {
    }

    private sealed class Block(CountedMemory owner) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } = new byte[4096];

        public void Dispose()
        {
            Memory.Span.Fill(0xfe);
            Interlocked.Decrement(ref owner._rented);
        }
    }
}
