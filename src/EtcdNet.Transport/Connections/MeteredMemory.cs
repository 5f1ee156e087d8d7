using System.Buffers;
using EtcdNet.Memory;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// The memory pool of one connection, from which TLS and HTTP/2 take their buffers. It counts them in the connection's
/// account, which <see cref="AcceptedConnection"/> closes.
/// </summary>
internal sealed class MeteredMemory(MemoryPool<byte> inner, MemoryAccount account)
    : MemoryPool<byte>, IMemoryPoolFeature
{
    // The size of Kestrel's blocks. The larger ones of ConnectionMemory count the same, because their number is fixed.
    private const int BlockBytes = 4 << 10;

    public MemoryAccount Account => account;

    public MemoryPool<byte> MemoryPool => this;

    public override int MaxBufferSize => inner.MaxBufferSize;

    /// <summary>Replaces the pool of a new connection.</summary>
    public static void Attach(ConnectionContext connection, MemoryAccount account)
    {
        var memory = new MeteredMemory(connection.Features.Get<IMemoryPoolFeature>()!.MemoryPool, account);
        connection.Features.Set<IMemoryPoolFeature>(memory);
    }

    /// <summary>Returns the pool of a connection, or null if its host has no budget.</summary>
    public static MeteredMemory? Of(ConnectionContext connection) =>
        connection.Features.Get<IMemoryPoolFeature>() as MeteredMemory;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        var rental = new Rental(inner.Rent(minBufferSize), account);
        account.AddBuffered(BlockBytes);
        account.AddTransferred(rental.Memory.Length - BlockBytes);
        return rental;
    }

    protected override void Dispose(bool disposing)
    {
        // The inner pool belongs to the transport.
    }

    private sealed class Rental(IMemoryOwner<byte> block, MemoryAccount account) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory => block.Memory;

        public void Dispose()
        {
            block.Dispose();
            account.AddBuffered(-BlockBytes);
        }
    }
}
