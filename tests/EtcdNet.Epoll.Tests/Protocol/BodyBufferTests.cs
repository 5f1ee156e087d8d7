using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using EtcdNet.Epoll.Protocol;
using EtcdNet.Memory;
using EtcdNet.Testing;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>Tests the buffer that holds response bytes between the handler and the connection.</summary>
public sealed class BodyBufferTests
{
    [Fact]
    public void What_is_taken_is_what_was_written()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        var body = new BodyBuffer();
        var waiting = new List<byte>();
        for (int round = 0; round < 5000; round++)
        {
            byte[] bytes = new byte[random.Next(1 << random.Next(14))];
            random.NextBytes(bytes);
            bytes.CopyTo(body.GetMemory(bytes.Length));
            body.Advance(bytes.Length);
            waiting.AddRange(bytes);

            byte[] taken = new byte[random.Next(2) == 0 ? waiting.Count : random.Next(waiting.Count + 1)];
            body.Take(taken);
            Assert.True(taken.SequenceEqual(waiting[..taken.Length]), $"seed {seed}, round {round}");
            waiting.RemoveRange(0, taken.Length);
            if (random.Next(2) == 0)
                body.ReleaseTaken();
        }
    }

    [Fact]
    public void A_body_that_is_never_taken_to_its_end_keeps_no_block_that_was()
    {
        var body = new BodyBuffer();
        WeakReference block = WriteAndTakeMost(body);
        GC.Collect();
        Assert.False(block.IsAlive);
        GC.KeepAlive(body);
    }

    /// <summary>Returns a weak reference to the second of three blocks, whose array is no longer in the pool.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference WriteAndTakeMost(BodyBuffer body)
    {
        // No other test uses arrays of this size, so none can keep this array alive.
        const int Large = 16 << 20;
        body.GetMemory(1);
        body.Advance(1);
        Assert.True(MemoryMarshal.TryGetArray(body.GetMemory(Large), out ArraySegment<byte> second));
        body.Advance(second.Count);
        body.GetMemory(1);
        body.Advance(1);
        body.Take(new byte[1 + second.Count]);
        // The pool first hands out the array that was returned last.
        Assert.Same(second.Array, BoundedArrayPool.Instance.Rent(Large));
        return new WeakReference(second.Array);
    }
}
