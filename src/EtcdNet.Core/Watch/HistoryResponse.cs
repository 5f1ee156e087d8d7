namespace EtcdNet.Core.Watch;

/// <summary>
/// Collects complete revisions from one or more history reads for the next response to watchers that are catching up.
/// Only the stream's WatchSessionWriter uses it.
/// </summary>
internal sealed class HistoryResponse(StreamMemory memory, WatchOptions options)
{
    private readonly List<(HistoryChunk Piece, long From, long To)> _parts = [];
    private int _revisions;

    /// <summary>Whether the response has reached its limit of revisions.</summary>
    public bool IsComplete => _revisions >= options.ResponseRevisionsMax;

    public bool IsEmpty => _revisions == 0;

    /// <summary>Adds as many revisions of a chunk as fit, starting at <c>from</c>.</summary>
    /// <returns>The first revision that was not added; past the chunk's end if all were added.</returns>
    public long Add(HistoryChunk piece, long from)
    {
        int count = piece.CountRevisions(from, options.ResponseRevisionsMax - _revisions, out long to);
        if (count > 0)
        {
            piece.Hold();
            memory.AddHeld(piece.Bytes);
            _parts.Add((piece, from, to));
            _revisions += count;
        }
        return to + 1;
    }

    /// <summary>Returns the collected events that pass the filters. There may be none.</summary>
    public IEnumerable<WatchEvent> Events(WatchFilters filters)
    {
        foreach ((HistoryChunk piece, long from, long to) in _parts)
        {
            foreach (WatchEvent one in piece.Events)
            {
                if (one.Revision >= from && one.Revision <= to && one.Passes(filters))
                    yield return one;
            }
        }
    }

    /// <summary>Releases the chunks and empties the response.</summary>
    public void Clear()
    {
        foreach ((HistoryChunk piece, _, _) in _parts)
        {
            memory.AddHeld(-piece.Bytes);
            piece.Release();
        }
        _parts.Clear();
        _revisions = 0;
    }
}
