using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using EtcdNet.Storage.Disk;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Gives access to the in-memory pages of FASTER's hybrid log. It uses reflection, because FASTER has no public API for
/// reading at an address.
/// </summary>
internal sealed class HybridLogPages
{
    private const BindingFlags Hidden = BindingFlags.Instance | BindingFlags.NonPublic;

    // The memory addresses of FASTER's pinned pages, or 0 for a page that is not allocated. The array is a ring whose
    // length is a power of two.
    private readonly long[] _pointers;
    private readonly int _pageBits;

    /// <exception cref="IncompatibleFasterException">FASTER lacks one of the private fields.</exception>
    [DynamicDependency("hlog", typeof(FasterKV<,>))]
    [DynamicDependency("pointers", "FASTER.core.VariableLengthBlittableAllocator`2", "FASTER.core")]
    internal HybridLogPages(FasterKV<RevisionKey, SpanByte> store, int pageBits)
    {
        _pointers = ReadField<long[]>(ReadField<object>(store, "hlog"), "pointers");
        _pageBits = pageBits;
    }

    /// <summary>
    /// Returns the bytes from an address to the end of its page. The caller must be inside FASTER's epoch, which keeps
    /// pages from being evicted, and must have checked there that the address is at or above the head address (the
    /// lowest address in memory).
    /// </summary>
    internal unsafe ReadOnlySpan<byte> From(long address)
    {
        long page = _pointers[(int)(address >> _pageBits) & (_pointers.Length - 1)];
        return page == 0 ? [] : new ReadOnlySpan<byte>((void*)page, 1 << _pageBits)[((int)address & ((1 << _pageBits) - 1))..];
    }

    /// <summary>
    /// Returns the pages of a new store to the operating system. FASTER clears its first two pages, which makes 8 MiB
    /// resident before any write. Released pages read as zeros. Call it only before another thread can access the
    /// store.
    /// </summary>
    /// <returns>The number of bytes released, or 0 if the system call fails, as it does for locked memory.</returns>
    internal long ReleaseEmpty()
    {
        if (!LinuxCalls.AreEnabled)
            return 0;
        long released = 0;
        foreach (long page in _pointers)
            released += page == 0 ? 0 : Native.GiveBack((nint)page, 1L << _pageBits);
        return released;
    }

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "The constructor's attributes keep them.")]
    private static T ReadField<T>(object owner, string name)
        where T : class =>
        owner.GetType().GetField(name, Hidden)?.GetValue(owner) as T
        ?? throw new IncompatibleFasterException(owner.GetType(), name);
}
