namespace EtcdNet.Core.Watch;

/// <summary>
/// Events that count once in the memory budget, for as long as any queue, cache or response holds them. Their creator
/// is the first holder. Thread-safe.
/// </summary>
internal abstract class SharedEvents
{
    private int _holders = 1;

    /// <summary>Adds a holder. Another holder must exist during the call.</summary>
    public void Hold() => Interlocked.Increment(ref _holders);

    /// <summary>Removes a holder.</summary>
    public void Release()
    {
        if (Interlocked.Decrement(ref _holders) == 0)
            Free();
    }

    /// <summary>Returns the memory to the budget.</summary>
    protected abstract void Free();
}
