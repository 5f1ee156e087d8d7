using EtcdNet.Memory;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.Http;

/// <summary>
/// Sets the total that an HTTP request holds in the memory budget. Small totals count as 0, because the fixed cost of
/// each request covers them. Small requests therefore neither wait nor take the budget's lock.
/// </summary>
internal static class HttpMemory
{
    /// <summary>The value of Retry-After for a <see cref="MemoryBudgetException"/>, in seconds.</summary>
    public const string RetryAfter = "1";

    private const int FreeBytesMax = 8 << 10;

    // The pool would round larger arrays up far beyond their reservation.
    private const int PooledBytesMax = 256 << 10;

    /// <summary>Returns the reservation that ends with the request.</summary>
    public static MemoryReservation Memory(this HttpContext context) =>
        (MemoryReservation?)context.Features[typeof(MemoryReservation)]
        ?? new MemoryReservation(MemoryBudget.Unlimited.Internal);

    /// <summary>Sets the total for memory that is already allocated, even if that overdraws the budget.</summary>
    public static void Resize(this MemoryReservation memory, long total)
    {
        long growth = Growth(memory, total);
        if (growth > 0)
            memory.Charge(growth);
        else if (growth < 0)
            memory.Release(-growth);
    }

    /// <summary>Raises the total if that needs no wait, or only if the budget has memory to spare.</summary>
    public static bool TryGrowTo(this MemoryReservation memory, long total, bool needsSpare = false) =>
        Growth(memory, total) is not (> 0 and var growth)
        || (needsSpare ? memory.TryReserveSpare(growth) : memory.TryReserve(growth));

    /// <summary>Raises the total, and waits if necessary.</summary>
    /// <exception cref="MemoryBudgetException">The budget has no room.</exception>
    public static ValueTask GrowToAsync(this MemoryReservation memory, long total, CancellationToken cancellation) =>
        Growth(memory, total) is > 0 and var growth ? memory.ReserveAsync(growth, cancellation) : default;

    /// <summary>Sets <see cref="MemoryReservation.IsPacedByClient"/> for the bytes that are held now.</summary>
    public static void SetPaced(this MemoryReservation memory, bool isPaced)
    {
        if (memory.IsPacedByClient != isPaced && (memory.Bytes > 0 || !isPaced))
            memory.IsPacedByClient = isPaced;
    }

    /// <summary>Returns an uninitialized array of at least this size, to be passed to <see cref="Return"/>.</summary>
    public static byte[] Rent(int bytes) =>
        bytes <= PooledBytesMax ? BoundedArrayPool.Instance.Rent(bytes) : LargeObjects.NewBytes(bytes);

    public static void Return(byte[] array)
    {
        if (array.Length is > 0 and <= PooledBytesMax)
            BoundedArrayPool.Instance.Return(array);
    }

    private static long Growth(MemoryReservation memory, long total) =>
        (total <= FreeBytesMax ? 0 : total) - memory.Bytes;
}
