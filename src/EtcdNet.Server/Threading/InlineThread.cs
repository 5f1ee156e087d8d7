namespace EtcdNet.Server.Threading;

/// <summary>
/// Identifies the thread that is currently running a member's stages inline (<c>InlineWritePath</c>).
/// </summary>
internal sealed class InlineThread
{
    private volatile int _id;

    /// <summary>
    /// Whether the calling thread is the one that is running the inline write path. This is race-free, because no other
    /// thread stores the caller's ID.
    /// </summary>
    public bool IsCurrentThread => _id == Environment.CurrentManagedThreadId;

    /// <summary>Marks the caller as the inline thread. No other thread may be marked at the time.</summary>
    public void Enter() => _id = Environment.CurrentManagedThreadId;

    /// <summary>Clears the mark.</summary>
    public void Leave() => _id = 0;
}
