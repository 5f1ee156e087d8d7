namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Maintains the index during the backend's garbage collection.</summary>
public sealed partial class MvccStore : IRecordOwner
{
    /// <summary>
    /// Returns true if the index refers to a record, so that the backend must keep it. Call it on the applier thread,
    /// between batches of entries and while the compactor is not running. A running compactor has removed records from
    /// the index that a checkpoint still counts as live.
    /// </summary>
    public bool IsLive(Revision revision, ReadOnlySpan<byte> keyValue)
    {
        Invariant.Check(!IsPruning);
        return Index.WorkingReader.TryGetExact(KeyOf(keyValue), revision, out _);
    }

    /// <inheritdoc/>
    public void Move(Revision revision, ReadOnlySpan<byte> keyValue, long address)
    {
        ReadOnlySpan<byte> key = KeyOf(keyValue);
        KeyVersion version = Index.Newest(key);
        Invariant.Check(version.Revision == revision || Index.WorkingReader.TryGetExact(key, revision, out version));
        Index.Set(key, version with { Address = address });
    }

    /// <inheritdoc/>
    public void PublishMoves() => Index.Publish();

    // The key is empty for the empty record of "snapshot restore --bump-revision".
    private static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> keyValue)
    {
        Invariant.Check(KeyValueCodec.TryDecode(keyValue, out RecordFields fields));
        return fields.Key;
    }
}
