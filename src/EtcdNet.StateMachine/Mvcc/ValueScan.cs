namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Passes the values of a batch's keys to a function, most without a copy. Not thread-safe.</summary>
/// <param name="records">Reads the records.</param>
/// <param name="batch">The keys, which the caller may replace between scans.</param>
/// <param name="visit">
/// Receives an index in the batch and its value, and returns false to stop. The value is valid only during the call,
/// which must not access the store.
/// </param>
internal sealed class ValueScan(RecordReader records, KeyBatch batch, Func<int, ReadOnlySpan<byte>, bool> visit)
    : IRecordVisitor
{
    private int _next;
    private bool _isStopped;

    /// <summary>Visits the batch in order. Returns false if the function has stopped the scan.</summary>
    /// <exception cref="RecordMissingException">A record is missing.</exception>
    /// <exception cref="BackendCorruptedException">A record does not match the index.</exception>
    public bool Run()
    {
        for (_next = 0; _next < batch.Count && !_isStopped;)
        {
            if (records.ReadSmall(batch, _next, batch.Count, long.MaxValue, this).Read == 0 && !_isStopped)
                records.VisitValue(batch.Key(_next).Span, batch.Version(_next), Visit);
        }
        return !_isStopped;
    }

    bool IRecordVisitor.Take(bool isTombstone, ReadOnlySpan<byte> keyValue) =>
        !isTombstone
        && KeyValueCodec.IsExactly(keyValue, batch.Key(_next).Span, batch.Version(_next), out ReadOnlySpan<byte> value)
        && Visit(value);

    private bool Visit(ReadOnlySpan<byte> value)
    {
        _isStopped = !visit(_next++, value);
        return !_isStopped;
    }
}
