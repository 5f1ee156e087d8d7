namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Provides past events to lagging watchers.</summary>
public sealed partial class MvccStore
{
    /// <inheritdoc/>
    public long CursorBytesWanted => HistoryCursor.BytesWantedFor(RecordCount);

    /// <inheritdoc/>
    public IHistoryCursor Open(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd, long from, long to, long bytesMax = 8 << 20)
    {
        ReadView view = View;
        Invariant.Check(to <= view.CurrentRevision);
        ThrowIfCompacted(from);
        return new HistoryCursor(this, KeyRange.Of(key, rangeEnd), from, to, bytesMax);
    }

    /// <summary>
    /// Pins the history for reading all records in revision order. Call it on the applier thread, outside a batch.
    /// </summary>
    internal PinnedHistory PinHistory() => new(this);
}
