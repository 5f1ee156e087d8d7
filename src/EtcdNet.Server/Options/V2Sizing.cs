using EtcdNet.StateMachine.V2;

namespace EtcdNet.Server.Options;

/// <summary>
/// Fits the v2 store to the heap limit. With all copies, it takes about 1/5 of the heap, which is less than the default
/// memory quota leaves free. From 2 GiB on, the fixed limits of the store and its history apply instead.
/// </summary>
internal static class V2Sizing
{
    private const int StoreShare = 64;
    private const int HistoryShare = 128;
    private const long FullHeapBytes = 2L << 30;

    // Per byte of JSON: UTF-16 text (2), the saved store, three earlier checkpoints, a new one and its manifest.
    private const int Copies = 8;

    /// <summary>Returns the size in JSON up to which the store may grow.</summary>
    public static long StoreBytes(MemberOptions options) => Heap(options) / StoreShare;

    /// <summary>Returns the size in JSON of the events to keep.</summary>
    public static long HistoryBytes(MemberOptions options) => Heap(options) / HistoryShare;

    /// <summary>Estimates the memory of the store during a checkpoint.</summary>
    public static long MemoryOf(V2State v2) => v2.IsUsed ? Copies * v2.Store.SizeWithHistoryInBytes : 0;

    // Without a memory budget, only the fixed limits apply.
    private static long Heap(MemberOptions options) =>
        options.MemoryBudgetBytes < 0 ? FullHeapBytes : options.HeapLimit();
}
