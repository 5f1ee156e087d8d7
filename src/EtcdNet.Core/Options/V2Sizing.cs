using EtcdNet.Memory;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Core.Options;

/// <summary>
/// Fits the v2 store to the heap limit. It counts toward the memory quota, and may take half of what the v3 store
/// leaves, or else its guaranteed size.
/// </summary>
internal static class V2Sizing
{
    private const long FullHeapBytes = 2L << 30;

    // Per byte of JSON: UTF-16 text (2), the saved store, three earlier checkpoints, a new one and its manifest.
    private const int Copies = 8;

    // A received snapshot adds its head, the parsed head and a second text.
    private const int CopiesInTransfer = Copies + 4;

    /// <summary>Returns the size in JSON up to which the store may grow.</summary>
    /// <param name="options">The heap limit and the memory quota.</param>
    /// <param name="v3Bytes">The part of the memory quota that the v3 store uses.</param>
    public static long StoreBytes(MemberOptions options, long v3Bytes) =>
        Math.Max(GuaranteedBytes(options), (MemorySizing.QuotaOf(options) - v3Bytes) / 2 / CopiesInTransfer);

    /// <summary>
    /// Returns the store's part of the memory quota. It is at most half, so that a store from a larger heap or an
    /// earlier version leaves room for v3 writes.
    /// </summary>
    public static long QuotaBytes(MemberOptions options, V2State v2) => v2.IsUsed
        ? Math.Clamp(MemorySizing.QuotaOf(options) / 2, 0, CopiesInTransfer * v2.Store.SizeInBytes)
        : 0;

    /// <summary>Returns the size in JSON of the events to keep.</summary>
    public static long HistoryBytes(MemberOptions options) => MemoryShares.Heap.V2History.Of(Heap(options));

    /// <summary>Estimates the memory of the store during a checkpoint.</summary>
    public static long MemoryOf(V2State v2) => v2.IsUsed ? Copies * v2.Store.SizeWithHistoryInBytes : 0;

    private static long GuaranteedBytes(MemberOptions options) => MemoryShares.Heap.V2Store.Of(Heap(options));

    // Without a memory budget, only the fixed limits apply.
    private static long Heap(MemberOptions options) =>
        options.MemoryBudgetBytes < 0 ? FullHeapBytes : options.HeapLimit();
}
