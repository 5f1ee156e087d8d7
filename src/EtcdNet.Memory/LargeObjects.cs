using EtcdNet.Runtime;

namespace EtcdNet.Memory;

/// <summary>Allocates on the large object heap, and tries again if the heap only appears to be full.</summary>
/// <remarks>
/// Even the last collection before an <see cref="OutOfMemoryException"/> keeps empty regions committed for later
/// allocations, about a quarter of a 96 MiB heap. They count against the heap limit, so an allocation that extends a
/// partly used region can fail although there is room. Only an aggressive collection releases them.
/// </remarks>
public static class LargeObjects
{
    // The runtime's threshold of 85,000 bytes includes the object's header.
    private const int BytesMin = 80 << 10;

    // Other threads can fill the heap with garbage again between a collection and the next attempt.
    private const int RetriesMax = 3;

    /// <summary>Returns an uninitialized array.</summary>
    public static byte[] NewBytes(int length) => length < BytesMin
        ? GC.AllocateUninitializedArray<byte>(length)
        : Create(length, length, static count => GC.AllocateUninitializedArray<byte>(count));

    /// <summary>Replaces an array that is too short with a longer copy, whose additional bytes are zero.</summary>
    public static void Grow(ref byte[] array, int length)
    {
        if (array.Length >= length)
            return;
        byte[] grown = Create(length, length, static count => new byte[count]);
        array.CopyTo(grown, 0);
        array = grown;
    }

    /// <summary>Calls a function that allocates. Only its last failure is reported to the failure scope.</summary>
    /// <param name="bytes">The size of the largest object that the function can allocate.</param>
    /// <param name="state">The function's argument.</param>
    /// <param name="create">Must have no side effects, because it can be interrupted and repeated.</param>
    public static T Create<TState, T>(long bytes, TState state, Func<TState, T> create)
        where TState : allows ref struct
    {
        for (int retry = 0; bytes >= BytesMin && retry < RetriesMax; retry++)
        {
            if (FailureScope.TryOptional(state, create, out T? result))
                return result;
            Trim();
        }
        return create(state);
    }

    /// <summary>Collects all garbage and returns the free memory to the system. It stops all threads.</summary>
    public static void Trim()
    {
        BoundedArrayPool.Instance.Clear();
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }
}
