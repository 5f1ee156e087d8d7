namespace EtcdNet.Server.Watch;

/// <summary>
/// Collects complete revisions from one or more history reads for the next response to watchers that are catching up.
/// The response is complete when it has ResponseRevisionsMax revisions, or earlier if the unsent responses of all
/// streams together hold too much memory. Only the stream's WatchSessionWriter uses it.
/// </summary>
internal sealed class HistoryResponse(SharedHistoryCache past, WatchOptions options)
{
    private readonly List<(HistoryChunk Piece, long From, long To)> _parts = [];
    private int _revisions;

    /// <summary>
    /// Whether the response must be sent before more history is read, because it has reached its revision limit or all
    /// unsent responses together have reached their memory limit.
    /// </summary>
    public bool IsComplete => _revisions >= options.ResponseRevisionsMax || (_revisions > 0 && past.IsAtMemoryLimit);

    /// <summary>Adds as many revisions of a chunk as fit, starting at <c>from</c>.</summary>
    /// <returns>The first revision that was not added; past the chunk's end if all were added.</returns>
    public long Add(HistoryChunk piece, long from)
    {
        int count = piece.CountRevisions(from, options.ResponseRevisionsMax - _revisions, out long to);
        if (count > 0)
        {
            past.Hold(piece);
            _parts.Add((piece, from, to));
            _revisions += count;
        }
        return to + 1;
    }

    /// <summary>Returns the collected events that pass the filters. The list may be empty.</summary>
    public List<EventSlice> Events(WatchFilters filters)
    {
        var slices = new List<EventSlice>(_parts.Count);
        foreach ((HistoryChunk piece, long from, long to) in _parts)
        {
            if (piece.Slice(filters, from, to) is { } slice)
                slices.Add(slice);
        }
        return slices;
    }

    /// <summary>Releases the chunks and empties the response.</summary>
    public void Clear()
    {
        foreach ((HistoryChunk piece, _, _) in _parts)
            past.Release(piece);
        _parts.Clear();
        _revisions = 0;
    }
}
