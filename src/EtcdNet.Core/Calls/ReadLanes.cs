using EtcdNet.Memory;
using EtcdNet.Runtime;

namespace EtcdNet.Core.Calls;

/// <summary>
/// Chooses the thread for a member's reads. A long read moves to a lane of <see cref="LongWork"/>. A short one stays on
/// the calling thread, unless so many are in progress that they must be waiting for the disk. Thread-safe.
/// </summary>
internal sealed class ReadLanes(WorkLanes lanes)
{
    /// <summary>The most reads that may block threads of the pool, which has about as many.</summary>
    public static readonly int InlineReadsMax = Math.Max(2, Environment.ProcessorCount);

    private int _inlineReads;

    /// <inheritdoc cref="WorkLanes.Medium"/>
    public LongWork Medium => lanes.Medium;

    /// <summary>Returns the lane for a read of a number of keys, or null for the calling thread.</summary>
    public LongWork? For(long keys) =>
        lanes.For(keys) ?? (keys > 0 && Volatile.Read(ref _inlineReads) >= InlineReadsMax ? lanes.Medium : null);

    /// <summary>
    /// Moves to the lane for a read. Call it before reserving memory, so that a queued read holds none, and again after
    /// each wait, which ends on the thread pool.
    /// </summary>
    public LongWork.Turn EnterAsync(long keys, CallContext call) => For(keys)?.EnterAsync(call.Cancellation) ?? default;

    /// <summary>
    /// Like <see cref="EnterAsync"/>, for a further step of a response that is being sent. Waiting reads go first.
    /// Afterwards, set <see cref="MemoryReservation.IsPacedByClient"/> again.
    /// </summary>
    public LongWork.Turn YieldAsync(long keys, CallContext call)
    {
        LongWork? lane = For(keys) ?? (LongWork.Current is null ? null : lanes.Medium);
        // A long wait for a turn must not make the client look slow.
        if (lane == lanes.Heavy)
            call.Memory.IsPacedByClient = false;
        return lane?.YieldAsync(call.Cancellation) ?? default;
    }

    /// <summary>Marks code that reads records, until the result is disposed.</summary>
    public Reading Begin()
    {
        if (LongWork.Current is not null)
            return default;
        Interlocked.Increment(ref _inlineReads);
        return new Reading(this);
    }

    /// <summary>A read in progress.</summary>
    public readonly ref struct Reading(ReadLanes? owner)
    {
        public void Dispose()
        {
            if (owner is not null)
                Interlocked.Decrement(ref owner._inlineReads);
        }
    }
}
