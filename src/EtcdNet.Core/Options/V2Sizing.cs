using EtcdNet.Memory;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Core.Options;

/// <summary>
/// Fits the v2 store to the heap limit. Its guaranteed size takes about 1/5 of the heap with all copies, which is less
/// than the default memory quota leaves free. It can grow further while the v3 store leaves part of the quota unused.
/// It never counts toward the quota, because a store that an earlier version accepted must not raise the NOSPACE alarm.
/// </summary>
internal static class V2Sizing
{
    private const long FullHeapBytes = 2L << 30;

    // Per byte of JSON: UTF-16 text (2), the saved store, three earlier checkpoints, a new one and its manifest.
    private const int Copies = 8;

    /// <summary>Returns the size in JSON up to which the store may grow.</summary>
    /// <param name="options">The heap limit and the memory quota.</param>
    /// <param name="v3Bytes">The part of the memory quota that the v3 store uses.</param>
    public static long StoreBytes(MemberOptions options, long v3Bytes) =>
        // Only half of the free quota is available, because the v3 store may still grow to the whole quota.
        GuaranteedBytes(options) + (Math.Max(0, MemorySizing.QuotaOf(options) - v3Bytes) / 2 / Copies);

    /// <summary>Returns the size in JSON of the events to keep.</summary>
    public static long HistoryBytes(MemberOptions options) => MemoryShares.Heap.V2History.Of(Heap(options));

    /// <summary>Estimates the memory of the store during a checkpoint.</summary>
    public static long MemoryOf(V2State v2) => v2.IsUsed ? Copies * v2.Store.SizeWithHistoryInBytes : 0;

    private static long GuaranteedBytes(MemberOptions options) => MemoryShares.Heap.V2Store.Of(Heap(options));

    // Without a memory budget, only the fixed limits apply.
    private static long Heap(MemberOptions options) =>
        options.MemoryBudgetBytes < 0 ? FullHeapBytes : options.HeapLimit();
}
