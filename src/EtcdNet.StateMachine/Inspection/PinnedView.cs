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
    /// Returns true unless a version is a deletion at or before the compact revision.
    /// </summary>
    public bool Shows(in KeyVersion version) => version.Main > CompactRevision || !version.IsTombstone;

    public void Dispose() => _pin.Dispose();
}
