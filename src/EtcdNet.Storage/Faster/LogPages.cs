using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using EtcdNet.Storage.Disk;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>The pages of FASTER's log that are in memory. It has no public way to read at an address.</summary>
internal sealed class LogPages
{
    private const BindingFlags Hidden = BindingFlags.Instance | BindingFlags.NonPublic;

    // A ring whose length is a power of two. The pages are pinned; 0 for one that is not allocated.
    private readonly long[] _pointers;
    private readonly int _pageBits;

    /// <exception cref="IncompatibleFasterException">FASTER lacks one of the private fields.</exception>
    [DynamicDependency("hlog", typeof(FasterKV<,>))]
    [DynamicDependency("pointers", "FASTER.core.VariableLengthBlittableAllocator`2", "FASTER.core")]
    internal LogPages(FasterKV<RevisionKey, SpanByte> store, int pageBits)
    {
        _pointers = ReadField<long[]>(ReadField<object>(store, "hlog"), "pointers");
        _pageBits = pageBits;
    }

    /// <summary>The bytes from an address to the end of its page. Only inside FASTER's epoch, for an address that was seen there at or above the log's head.</summary>
    internal unsafe ReadOnlySpan<byte> From(long address)
    {
        long page = _pointers[(int)(address >> _pageBits) & (_pointers.Length - 1)];
        return page == 0 ? [] : new ReadOnlySpan<byte>((void*)page, 1 << _pageBits)[((int)address & ((1 << _pageBits) - 1))..];
    }

    /// <summary>
    /// FASTER clears its first two pages when it makes a store, so that 8 MiB are resident before anything is written. The system may have them back: it gives
    /// zeros again when they are touched. Only for a store that was just made, before any other thread has it.
    /// </summary>
    /// <returns>The number of bytes; 0 where the system refuses, as it does for locked memory.</returns>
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
