using System.Numerics;
using EtcdNet.Core.Calls;
using EtcdNet.Memory;

namespace EtcdNet.Core.Services;

/// <summary>
/// Reserves the memory of a response before it is built. For a write, that is before it is proposed, because the
/// applier cannot wait and an applied write must not be rejected.
/// </summary>
internal static class ResponseMemory
{
    /// <summary>Responses up to this size are part of a call's fixed cost.</summary>
    public const int FreeBytes = 4 << 10;

    /// <summary>The objects of one entry in a list of keys or leases.</summary>
    public const long ListItemBytes = 64;

    // The objects of one operation in the request, the log entry and the response.
    private const int BytesPerOperation = 512;

    /// <summary>Returns the size of the pooled array that holds a record.</summary>
    public static long OfRecord(long bytes) => (long)BitOperations.RoundUpToPowerOf2((ulong)bytes);

    /// <summary>Reserves a message and its encoded form, which can reuse what the request has reserved.</summary>
    public static ValueTask ReserveMessageAsync(CallContext call, long bytes) =>
        bytes <= FreeBytes ? default : ReserveAsync(call, (2 * bytes) - call.Memory.Bytes);

    /// <summary>Reserves the objects of a transaction, which can be far larger than its encoded request.</summary>
    public static ValueTask ReserveOperationsAsync(CallContext call, long operations)
    {
        long bytes = operations * BytesPerOperation;
        return bytes <= FreeBytes ? default : ReserveParsedAsync(call, bytes);
    }

    /// <summary>Adds to the call's reservation. It avoids the cost of a cancellation token if there is room.</summary>
    /// <exception cref="MemoryBudgetException">There was no room in time.</exception>
    public static ValueTask ReserveAsync(CallContext call, long bytes) =>
        bytes <= 0 || call.Memory.TryReserve(bytes) ? default : call.Memory.ReserveAsync(bytes, call.Cancellation);

    private static async ValueTask ReserveParsedAsync(CallContext call, long bytes)
    {
        // The parsed request stays in memory during the wait.
        call.Memory.UnreadBytes = bytes / 2;
        await ReserveAsync(call, bytes).ConfigureAwait(false);
        call.Memory.UnreadBytes = 0;
    }
}
