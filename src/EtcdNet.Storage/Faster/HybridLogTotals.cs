namespace EtcdNet.Storage.Faster;

/// <summary>Counts the records between the begin and the tail of the store, and the padding between them.</summary>
/// <remarks>
/// A record never spans pages, so large values leave up to a quarter of each page empty. Collection cannot reclaim this
/// padding, because the moved records leave the same gaps again. Used only by the writer.
/// </remarks>
internal sealed class HybridLogTotals
{
    private readonly Queue<(long End, long Bytes)> _gaps = new();

    /// <summary>Number of records; a record of several parts counts once.</summary>
    internal long Records { get; private set; }

    /// <summary>Total size of the unused ends of pages.</summary>
    internal long PaddingBytes { get; private set; }

    /// <summary>Counts a record, given where the previous record ended and where this one begins.</summary>
    internal void Add(in RevisionKey key, long previousEnd, long address)
    {
        if (key.Part == 0)
            Records++;
        if (address == previousEnd)
            return;
        _gaps.Enqueue((address, address - previousEnd));
        PaddingBytes += address - previousEnd;
    }

    /// <summary>Subtracts a record that collection has removed from the start of the log.</summary>
    internal void Remove(in RevisionKey key)
    {
        if (key.Part == 0)
            Records--;
    }

    /// <summary>Subtracts the padding below an address, once collection has advanced to that address.</summary>
    internal void RemovePaddingBelow(long address)
    {
        while (_gaps.TryPeek(out (long End, long Bytes) gap) && gap.End <= address)
            PaddingBytes -= _gaps.Dequeue().Bytes;
    }
}
