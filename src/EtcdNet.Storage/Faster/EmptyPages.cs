using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using EtcdNet.Storage.Disk;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// FASTER clears the first two pages of its log when it makes a store, so that 8 MiB are resident before anything is written. They
/// hold zeros, and the system may have them back: it gives zeros again when they are touched.
/// </summary>
internal static class EmptyPages
{
    private const BindingFlags Hidden = BindingFlags.Instance | BindingFlags.NonPublic;

    /// <summary>Gives the pages back. Only for a store that was just made, before any other thread has it.</summary>
    /// <returns>The number of bytes; 0 where the system refuses, as it does for locked memory.</returns>
    [DynamicDependency("hlog", typeof(FasterKV<,>))]
    [DynamicDependency("values", "FASTER.core.VariableLengthBlittableAllocator`2", "FASTER.core")]
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "The attributes above keep the fields.")]
    internal static long Release(FasterKV<RevisionKey, SpanByte> store)
    {
        object log = typeof(FasterKV<RevisionKey, SpanByte>).GetField("hlog", Hidden)!.GetValue(store)!;
        var pages = (byte[]?[])log.GetType().GetField("values", Hidden)!.GetValue(log)!;
        return pages.OfType<byte[]>().Sum(GiveBack);
    }

    // FASTER allocates all of them pinned, since it works with their addresses.
    private static unsafe long GiveBack(byte[] page) => Native.GiveBack((nint)Unsafe.AsPointer(ref MemoryMarshal.GetArrayDataReference(page)), page.Length);
}
