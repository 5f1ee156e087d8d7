using EtcdNet.Protocol.Mvccpb;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Receives the events of write transactions. It is called on the applier thread, once per revision and in revision
/// order, after the records are stored and the revision is visible to readers. Implementations must not block.
/// </summary>
public interface IWatchSink
{
    /// <summary>
    /// Receives the events of one revision in sub-revision order. The list must not be retained or modified, but its
    /// events may be retained.
    /// </summary>
    void OnEvents(long revision, IReadOnlyList<StoreEvent> events);

    /// <summary>
    /// Whether the sink needs events. The store reads it at the start of each transaction. If it is false, no events
    /// are created and <see cref="OnSkipped"/> is called instead.
    /// </summary>
    bool WantsEvents => true;

    /// <summary>
    /// The limit on the <see cref="StoreEvent.Footprint"/> of the events that the store has not reported yet. A
    /// revision that would exceed it is skipped.
    /// </summary>
    long EventBytesMax => long.MaxValue;

    /// <summary>
    /// Reports that no events were created for the revisions after the last reported one, up to this one; they are
    /// available only from the history. If a revision with events follows skipped ones, this call may be omitted, and
    /// the sink sees only a gap in the revisions passed to OnEvents.
    /// </summary>
    void OnSkipped(long revision) => throw new NotSupportedException("a sink that skips events must implement this");
}

/// <summary>A change to one key.</summary>
/// <param name="Revision">The revision of the change.</param>
/// <param name="Type">Put or delete.</param>
/// <param name="KeyValue">The key-value pair after the change. For a delete, only key and mod_revision are set.</param>
/// <param name="Previous">
/// The record of the key's value as of the previous main revision; null if the key did not exist then, or if this put
/// created it.
/// </param>
public sealed record StoreEvent(
    Revision Revision, Event.Types.EventType Type, KeyValue KeyValue, RecordLocation? Previous)
{
    /// <summary>The event without prev_kv as a field of a WatchResponse, or null if it was not serialized.</summary>
    public byte[]? Encoded { get; init; }

    /// <summary>The approximate memory of the event and of one serialized copy, in bytes.</summary>
    public long Footprint => (2L * (KeyValue.Key.Length + KeyValue.Value.Length)) + 352;
}
