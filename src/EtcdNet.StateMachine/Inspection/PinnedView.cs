using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine.Inspection;

/// <summary>The newest view of a store. Later compactions do not prune its history until it is disposed.</summary>
internal sealed class PinnedView : IDisposable
{
    private readonly ReadPins.Pin _pin;

    public PinnedView(MvccStore store)
    {
        _pin = store.Pins.Add();
        View = store.View;
        _pin.Settle(CompactRevision);
    }

    public ReadView View { get; }

    public long Revision => View.CurrentRevision;

    /// <summary>The compact revision, or 0 if the store was never compacted.</summary>
    public long CompactRevision => Math.Max(0, View.CompactRevision);

    /// <summary>
    /// Returns true if the version at an index is the value at the compact revision or a later change. The result does
    /// not depend on how far the compactor has progressed.
    /// </summary>
    /// <param name="versions">The versions of a key.</param>
    /// <param name="index">An index at or before the view's revision, or a negative number.</param>
    public bool Retains(in KeyHistory.VersionList versions, int index) =>
        index >= 0 && (versions[index].Main > CompactRevision
            || (!versions[index].IsTombstone && index == versions.LastAtOrBefore(CompactRevision)));

    public void Dispose() => _pin.Dispose();
}
