using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Counts the keys of an interval that exist at a revision. It visits only the subtrees in which keys have since been
/// created or deleted, and does so in short steps that each read the newest epoch.
/// </summary>
internal struct KeyCounter(IndexReader index, KeyRange range, long revision)
{
    private const int LeavesPerStep = 4;

    private int _leavesLeft;
    private byte[]? _nextStart;

    /// <summary>The number of keys that the steps so far have found.</summary>
    public long Count { get; private set; }

    /// <summary>Counts the next part. Returns true if more remains.</summary>
    public bool Step()
    {
        if (!range.IsOpen && range.End.Span.SequenceCompareTo(range.Start.Span) <= 0)
            return false;
        (_leavesLeft, _nextStart) = (LeavesPerStep, null);
        using IndexEpoch epoch = index.Enter();
        Count += CountIn(epoch, epoch.Keys, hasStart: true, hasEnd: !range.IsOpen);
        if (_nextStart is not null)
            range = range.From(_nextStart);
        return _nextStart is not null;
    }

    /// <summary>Runs the remaining steps and returns the result.</summary>
    public long Finish()
    {
        while (Step())
        {
        }
        return Count;
    }

    private long CountIn(IndexEpoch epoch, in Subtree subtree, bool hasStart, bool hasEnd)
    {
        bool isUnchanged = subtree.LastChange <= revision;
        if (isUnchanged && !hasStart && !hasEnd)
            return subtree.Live;
        Page page = epoch[subtree.Page];
        (int first, int end) = range.SlotsIn(page, hasStart, hasEnd);
        if (page.IsLeaf && isUnchanged && subtree.Live == page.Count)
            return end - first;
        _leavesLeft -= page.IsLeaf ? 1 : 0;
        long count = 0;
        for (int i = first; i < end && _nextStart is null; i++)
        {
            if (page.IsLeaf && isUnchanged)
                count += page.Value(i)[0] & Subtree.LiveFlag;
            else if (page.IsLeaf)
                count += new KeyHistory(epoch, page, i).ExistsAt(revision) ? 1 : 0;
            else if (_leavesLeft > 0)
                count += CountIn(epoch, page.Child(i), hasStart && i == first, hasEnd && i == end - 1);
            else
                _nextStart = page.KeyToArray(i);
        }
        return count;
    }
}
