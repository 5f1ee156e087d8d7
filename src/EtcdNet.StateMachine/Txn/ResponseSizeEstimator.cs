using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc;
using SortTarget = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortTarget;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// Estimates the response size of a write transaction before it is proposed. For the same state, the estimate is never
/// below the actual size. All sizes come from the index.
/// </summary>
internal sealed class ResponseSizeEstimator(ReadView view, ResponseBudget budget)
{
    private readonly ResponseBudget _budget = budget;
    private static readonly Comparer<PendingPut> s_order = Comparer<PendingPut>.Create(static (left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span));

    /// <summary>The puts of the transaction so far.</summary>
    private readonly SortedSet<PendingPut> _puts = new(s_order);

    /// <summary>
    /// The keys that the transaction has put or deleted so far. Their earlier values no longer count.
    /// </summary>
    private readonly KeyRangeSet _changed = new();

    /// <summary>
    /// Whether the applier executes the transaction. A sort by value then counts with all values that it reads, so that
    /// the response limit also bounds how long it delays other writes.
    /// </summary>
    public required bool IsWrite { get; init; }

    /// <summary>
    /// Charges everything that the transaction would return to the budget, until the budget is exceeded.
    /// </summary>
    public void Add(TxnRequest request, Queue<bool> path)
    {
        foreach (RequestOp op in path.Dequeue() ? request.Success : request.Failure)
        {
            switch (op.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestRange:
                    AddRange(op.RequestRange);
                    break;
                case RequestOp.RequestOneofCase.RequestPut:
                    AddPut(op.RequestPut);
                    break;
                case RequestOp.RequestOneofCase.RequestDeleteRange:
                    AddDelete(op.RequestDeleteRange);
                    break;
                case RequestOp.RequestOneofCase.RequestTxn:
                    Add(op.RequestTxn, path);
                    break;
            }
        }
    }

    private void AddRange(RangeRequest request)
    {
        if (request.CountOnly || _budget.IsExceeded)
            return;
        KeyRange range = KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory);
        // A read at an explicit revision does not see the transaction's writes. The revision is validated at apply
        // time.
        bool isPast = request.Revision > 0;
        long revision = isPast ? Math.Min(request.Revision, view.CurrentRevision) : view.CurrentRevision;
        bool isByValue = request.SortTarget == SortTarget.Value, isKeysOnly = request.KeysOnly && !isByValue;
        long limit = request.Limit > 0 && !(isByValue && IsWrite) ? request.Limit : long.MaxValue;
        IEnumerable<int> sizes = SizesOf(Candidates(request, revision), isPast, isKeysOnly);
        long left = limit;
        // Any pair can be within the limit at some point of a sort by value.
        foreach (int size in isByValue && limit < long.MaxValue ? Largest(sizes, limit) : sizes)
        {
            if (!_budget.TryTake(size) || --left == 0)
                break;
        }
        if (!isPast)
            AddOwn(range, isKeysOnly, RangeCursor.IsInKeyOrder(request) ? limit : long.MaxValue);
    }

    private IEnumerable<int> SizesOf(RangeCursor keys, bool isPast, bool isKeysOnly)
    {
        while (keys.MoveNext())
        {
            for (int i = 0; i < keys.Batch.Count; i++)
            {
                if (isPast || !_changed.Contains(keys.Batch.Key(i)))
                    yield return isKeysOnly ? keys.Batch.Key(i).Length : keys.Batch.Version(i).Size;
            }
        }
    }

    private static IEnumerable<int> Largest(IEnumerable<int> sizes, long count)
    {
        var largest = new PriorityQueue<int, int>();
        foreach (int size in sizes)
        {
            if (largest.Count < count)
                largest.Enqueue(size, size);
            else
                largest.EnqueueDequeue(size, size);
        }
        return largest.UnorderedItems.Select(static item => item.Element);
    }

    // Keys that the transaction has changed are skipped, so others can move up into the limit.
    private RangeCursor Candidates(RangeRequest request, long revision)
    {
        if (CreateOrderSearch.Answers(view.Index, request, revision)
            && new RangeCursor(view.Index, request, revision) is var first
            && (first.Selected == 0 || !_changed.Contains(first.Batch.Key(0))))
            return first;
        return new RangeCursor(view.Index, request, revision, ignoresLimit: true);
    }

    private void AddPut(PutRequest request)
    {
        var own = new PendingPut(request.Key.Memory, request.Value.Length);
        if ((request.PrevKv || request.IgnoreValue) && !_budget.IsExceeded)
        {
            int before = SizeNow(request.Key.Memory);
            if (request.PrevKv && before > 0)
                _budget.TryTake(before);
            if (request.IgnoreValue)
                own = own with { ValueBytes = before };
        }
        _puts.Remove(own);
        _puts.Add(own);
        _changed.Add(request.Key.Memory);
    }

    private void AddDelete(DeleteRangeRequest request)
    {
        KeyRange range = KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory);
        if (request.PrevKv)
            AddRange(new RangeRequest { Key = request.Key, RangeEnd = request.RangeEnd });
        foreach (PendingPut own in OwnIn(range).ToArray())
            _puts.Remove(own);
        _changed.Add(range);
    }

    private void AddOwn(in KeyRange range, bool isKeysOnly, long limit)
    {
        foreach (PendingPut own in OwnIn(range))
        {
            if (limit-- == 0 || !_budget.TryTake(own.Key.Length + (isKeysOnly ? 0 : own.ValueBytes)))
                return;
        }
    }

    private int SizeNow(ReadOnlyMemory<byte> key)
    {
        if (_puts.TryGetValue(new PendingPut(key, 0), out PendingPut own))
            return own.Key.Length + own.ValueBytes;
        return !_changed.Contains(key) && view.Index.TryGetLive(key.Span, view.CurrentRevision, out KeyVersion version)
            ? version.Size : 0;
    }

    private IEnumerable<PendingPut> OwnIn(KeyRange range)
    {
        if (_puts.Count == 0 || range.Start.Span.SequenceCompareTo(_puts.Max.Key.Span) > 0)
            return [];
        return _puts.GetViewBetween(new PendingPut(range.Start, 0), _puts.Max).TakeWhile(
            own => range.Contains(own.Key.Span));
    }

    private readonly record struct PendingPut(ReadOnlyMemory<byte> Key, int ValueBytes);
}
