using System.Buffers;
using System.Runtime.InteropServices;
using EtcdNet.Memory;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// Provides the memory for the pipes between a socket and a call. With Kestrel's 4 KiB blocks, a 1 MB message crosses
/// each of three pipes in hundreds of steps, each with system calls and a thread pool dispatch. This factory hands out
/// up to <see cref="LargeBlocksMax"/> large blocks at a time and then falls back to Kestrel's. A few busy connections
/// become faster, and thousands of quiet ones use no more memory than before.
/// </summary>
/// <param name="small">Kestrel's own factory.</param>
internal sealed class ConnectionMemory(IMemoryPoolFactory<byte> small) : IMemoryPoolFactory<byte>
{
    /// <summary>
    /// The size of a large block. It is not a multiple of the page size, so that the starts of the blocks do not
    /// compete for the same cache lines.
    /// </summary>
    public const int LargeBlockBytes = (64 << 10) + 704;

    /// <summary>The maximum number of large blocks per host, whether rented or pooled: about 8 MiB.</summary>
    public const int LargeBlocksMax = 128;

    // A small heap gives at most 1/128 of its size.
    private readonly long _blocksMax =
        Math.Min(LargeBlocksMax, MemoryShares.Heap.PooledBlocks.Of(BoundedArrayPool.HeapLimit) / LargeBlockBytes);

    private readonly Lock _gate = new();
    private readonly Block[] _free = new Block[LargeBlocksMax];
    private int _freeCount;
    private int _made;

    /// <summary>Registers this factory as a decorator of Kestrel's.</summary>
    public static void PutBefore(IServiceCollection services)
    {
        ServiceDescriptor kestrels = services.Last(static service => service.ServiceType == typeof(IMemoryPoolFactory<byte>));
        Func<IServiceProvider, object> make =
            kestrels.ImplementationFactory ?? (provider => ActivatorUtilities.CreateInstance(provider, kestrels.ImplementationType!));
        services.AddSingleton<IMemoryPoolFactory<byte>>(provider => new ConnectionMemory((IMemoryPoolFactory<byte>)make(provider)));
    }

    /// <inheritdoc/>
    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => new Pool(this, small.Create(options));

    private Block? TryTake()
    {
        lock (_gate)
        {
            Block? block = null;
            // Reuse the most recently returned block, which is probably still in the CPU cache.
            if (_freeCount > 0)
                block = _free[--_freeCount];
            else if (_made < _blocksMax)
                block = MakeUnderLock();
            return block;
        }
    }

    private Block MakeUnderLock()
    {
        _made++;
        return new Block();
    }

    private void TakeBack(Block block)
    {
        lock (_gate)
            _free[_freeCount++] = block;
    }

    private sealed class Block
    {
        /// <summary>Pinned, since sockets read into it and write from it.</summary>
        public Memory<byte> Memory { get; } =
            MemoryMarshal.CreateFromPinnedArray(GC.AllocateUninitializedArray<byte>(LargeBlockBytes, pinned: true), 0, LargeBlockBytes);
    }

    // One object per rental, to detect a double return or a use after return. Either would let two connections share a
    // block and see each other's data.
    private sealed class Rental(ConnectionMemory owner, Block block) : IMemoryOwner<byte>
    {
        private Block? _block = block;

        public Memory<byte> Memory => (Volatile.Read(ref _block) ?? throw new ObjectDisposedException(nameof(Rental), "a block of a connection's memory is used after it was returned")).Memory;

        public void Dispose() => owner.TakeBack(
            Interlocked.Exchange(ref _block, null) ?? throw new InvalidOperationException("a block of a connection's memory is returned twice"));
    }

    private sealed class Pool(ConnectionMemory owner, MemoryPool<byte> small) : MemoryPool<byte>
    {
        // Pipes rent from the pool only for sizes up to this value. Report the limit of Kestrel's pool: a request
        // within it may still get a large block, which pipes accept.
        public override int MaxBufferSize => small.MaxBufferSize;

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1) =>
            minBufferSize <= small.MaxBufferSize && owner.TryTake() is { } block ? new Rental(owner, block)
            // Kestrel's pool keeps the blocks of a burst for minutes, which a small heap cannot afford.
            : owner._blocksMax < LargeBlocksMax ? Shared.Rent(Math.Max(minBufferSize, small.MaxBufferSize))
            : small.Rent(minBufferSize);

        protected override void Dispose(bool disposing)
        {
            if (disposing)
                small.Dispose();
        }
    }
}
