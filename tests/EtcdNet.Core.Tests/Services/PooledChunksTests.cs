using System.Buffers;
using EtcdNet.Core.Services;

namespace EtcdNet.Core.Tests.Services;

/// <summary>Tests that the buffer owns each pooled array once.</summary>
public sealed class PooledChunksTests
{
    [Fact]
    public void A_failed_allocation_does_not_duplicate_a_chunk()
    {
        using var buffer = new PooledChunks();
        buffer.Write<byte>([1, 2, 3]);
        long capacity = buffer.Capacity;
        Assert.Throws<OutOfMemoryException>(() => buffer.GetMemory(int.MaxValue));
        Assert.Equal(capacity, buffer.Capacity);
        buffer.Write<byte>([4]);
        Assert.Equal<byte>([1, 2, 3, 4], buffer.Chunks.SelectMany(static chunk => chunk.ToArray()));
    }
}
