using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// An immutable snapshot of the store, obtained with one volatile read. It stays readable until the store is compacted
/// at a revision above <see cref="CurrentRevision"/>.
/// </summary>
public sealed class ReadView
{
    internal ReadView(IndexReader index, long currentRevision, long compactRevision, long liveKeys)
    {
        Index = index;
        LiveKeys = liveKeys;
        CurrentRevision = currentRevision;
        CompactRevision = compactRevision;
    }

    /// <summary>The newest main revision in the view.</summary>
    public long CurrentRevision { get; }

    /// <summary>The compact revision, or −1 if the store was never compacted.</summary>
    public long CompactRevision { get; }

    /// <summary>The number of keys at the view's current revision.</summary>
    public long LiveKeys { get; }

    internal IndexReader Index { get; }

    /// <summary>
    /// Validates a requested revision and returns the revision to read. Zero or less means the current revision.
    /// </summary>
    /// <exception cref="Errors.EtcdException">FutureRev, Compacted.</exception>
    public long Resolve(long revision)
    {
        if (revision > CurrentRevision)
            throw Errors.EtcdError.FutureRev.ToException();
        if (revision <= 0)
            return CurrentRevision;
        return revision < CompactRevision ? throw Errors.EtcdError.Compacted.ToException() : revision;
    }
}
