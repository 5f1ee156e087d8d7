using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Finds the oldest or the newest key of a range, as every waiter for a lock or an election does. The first pass finds
/// the key's create revision, and the second the key. Both skip subtrees by their cached bounds, and work in short
/// steps like <see cref="KeyCounter"/>.
/// </summary>
internal sealed class CreateOrderSearch(IndexReader index, RangeRequest request, long revision, KeyBatch result)
{
    private const int LeavesPerStep = 32;

    private KeyRange _rest = KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory);
    private CreateBounds _wanted = new(
        request.MinCreateRevision, request.MaxCreateRevision == 0 ? long.MaxValue : request.MaxCreateRevision);
    private CreateBounds _found = CreateBounds.Empty;
    private bool _isSecondPass;
    private int _leavesLeft;
    private byte[]? _nextStart;

    /// <summary>The number of keys that pass the filters.</summary>
    public long Matches { get; private set; }

    /// <summary>Returns whether the search can answer a request.</summary>
    public static bool Answers(IndexReader index, RangeRequest request, long revision) =>
        request is { SortTarget: RangeRequest.Types.SortTarget.Create, Limit: 1, MinModRevision: 0, MaxModRevision: 0 }
        && !request.RangeEnd.IsEmpty && index.CreatesFit(revision);

    /// <summary>Adds the key, if any, to the result. Returns false if a pass needs more steps.</summary>
    public bool TryRun(int stepsPerPass = int.MaxValue)
    {
        KeyRange range = _rest;
        if (!range.IsOpen && range.End.Span.SequenceCompareTo(range.Start.Span) <= 0)
            return true;
        if (!TryPass(stepsPerPass))
            return false;
        long create = request.SortOrder == RangeRequest.Types.SortOrder.Descend ? _found.Max : _found.Min;
        (_rest, _wanted, _isSecondPass) = (range, new CreateBounds(create, create), true);
        result.Reset(1);
        return Matches == 0 || TryPass(stepsPerPass);
    }

    private bool TryPass(int steps)
    {
        while (steps-- > 0)
        {
            (_leavesLeft, _nextStart) = (LeavesPerStep, null);
            using IndexEpoch epoch = index.Enter();
            Visit(epoch, epoch.Keys, hasStart: true, hasEnd: !_rest.IsOpen);
            if (_nextStart is null)
                return true;
            _rest = _rest.From(_nextStart);
        }
        return false;
    }

    // Returns the bounds of the keys that it has visited, regardless of the filters.
    private CreateBounds Visit(IndexEpoch epoch, in Subtree subtree, bool hasStart, bool hasEnd)
    {
        bool isUnchanged = subtree.LastChange <= revision, isWhole = isUnchanged && !hasStart && !hasEnd;
        if (isUnchanged && subtree.Live == 0)
            return CreateBounds.Empty;
        Page page = epoch[subtree.Page];
        if (isWhole && index.Bounds.Find(subtree.Page, page.Birth) is { } known && TrySkip(known, subtree.Live))
            return known;
        (int slot, int end) = _rest.SlotsIn(page, hasStart, hasEnd);
        _leavesLeft -= page.IsLeaf ? 1 : 0;
        CreateBounds bounds = CreateBounds.Empty;
        for (; slot < end && _nextStart is null && result.Count == 0; slot++, hasStart = false)
        {
            // Updates do not change the create revision, and unlike older versions, the newest cannot be compacted.
            if (page.IsLeaf)
                bounds = bounds.With(Visit(new(epoch, page, slot), isUnchanged ? KeyVersion.MaxRevision : revision));
            else if (_leavesLeft > 0)
                bounds = bounds.With(Visit(epoch, page.Child(slot), hasStart, hasEnd && slot == end - 1));
            else
                _nextStart = page.KeyToArray(slot);
        }
        if (isWhole && _nextStart is null && result.Count == 0 && index.IsPublished(epoch, page))
            index.Bounds.Keep(subtree.Page, page.Birth, bounds);
        return bounds;
    }

    private CreateBounds Visit(in KeyHistory item, long liveAt)
    {
        if (!item.TryGetLive(liveAt, out KeyVersion version))
            return CreateBounds.Empty;
        var bounds = new CreateBounds(version.Create, version.Create);
        if (!TrySkip(bounds, keys: 1) && item.TryGetLive(revision, out version))
            result.Add(0, item, version);
        return bounds;
    }

    // Accounts for keys by their bounds alone. Returns false if they must be examined.
    private bool TrySkip(CreateBounds bounds, int keys)
    {
        if (!_wanted.Overlaps(bounds))
            return true;
        if (_isSecondPass || !_wanted.Contains(bounds))
            return false;
        (_found, Matches) = (_found.With(bounds), Matches + keys);
        return true;
    }
}
