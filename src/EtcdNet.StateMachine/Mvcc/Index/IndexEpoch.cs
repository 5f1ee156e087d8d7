using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>The roots of the index in one epoch. A reader leaves the epoch by disposing it, exactly once.</summary>
internal sealed class IndexEpoch(PagePool pool) : Epoch(pool), IDisposable
{
    /// <summary>The tree of keys with their newest versions.</summary>
    public Subtree Keys { get; set; }

    /// <summary>The root page of the tree of older versions.</summary>
    public int History { get; set; }

    /// <summary>See <see cref="RecordLocation.Generation"/>.</summary>
    public int Generation { get; set; }

    public void Dispose() => Leave();
}
