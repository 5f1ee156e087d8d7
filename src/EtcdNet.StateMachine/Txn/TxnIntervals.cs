using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// Detects conflicting writes in one branch of a transaction, including nested transactions. A branch may not put a key
/// twice, or both put and delete it. The two branches of a nested transaction do not conflict with each other.
/// <para>
/// Merges and comparisons always iterate over the smaller set, so n operations cost O(n log² n) at any nesting depth.
/// </para>
/// </summary>
internal sealed class TxnIntervals
{
    private static readonly Comparer<ReadOnlyMemory<byte>> s_order =
        Comparer<ReadOnlyMemory<byte>>.Create(static (left, right) => left.Span.SequenceCompareTo(right.Span));

    private SortedSet<ReadOnlyMemory<byte>> _puts = new(s_order);
    private KeyRangeSet _deletes = new();

    /// <exception cref="EtcdException">DuplicateKey.</exception>
    public static void Check(IReadOnlyList<RequestOp> branch)
    {
        // Fast path: many transactions have a single operation, which cannot conflict.
        if (branch.Count > 1 || (branch.Count == 1 && branch[0].RequestCase == RequestOp.RequestOneofCase.RequestTxn))
            Of(branch);
    }

    private static TxnIntervals Of(IReadOnlyCollection<RequestOp> branch)
    {
        var all = new TxnIntervals();
        foreach (RequestOp op in branch)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestDeleteRange)
                all.AddDelete(op.RequestDeleteRange);
        }
        foreach (RequestOp op in branch)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
                all.AddNested(Of(op.RequestTxn.Success), Of(op.RequestTxn.Failure));
        }
        foreach (RequestOp op in branch)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestPut)
                all.AddPut(op.RequestPut.Key.Memory);
        }
        return all;
    }

    /// <summary>
    /// Adds a delete. As in etcd, a range end of one zero byte is treated as a literal key, so an open-ended delete
    /// never conflicts.
    /// </summary>
    private void AddDelete(DeleteRangeRequest request)
    {
        if (request.RangeEnd.IsEmpty)
            _deletes.Add(request.Key.Memory);
        else
            _deletes.Add(request.Key.Memory, request.RangeEnd.Memory);
    }

    /// <summary>
    /// Adds a nested transaction. As in etcd, its puts are checked against earlier deletes, but its deletes are not
    /// checked against earlier puts.
    /// </summary>
    private void AddNested(TxnIntervals success, TxnIntervals failure)
    {
        // Only one of the two branches runs, so both may write the same key.
        success.Join(failure, mayRepeat: true);
        if (success.PutsInto(_deletes))
            throw EtcdError.DuplicateKey.ToException();
        Join(success, mayRepeat: false);
    }

    private void AddPut(ReadOnlyMemory<byte> key)
    {
        if (!_puts.Add(key) || _deletes.Contains(key))
            throw EtcdError.DuplicateKey.ToException();
    }

    private void Join(TxnIntervals other, bool mayRepeat)
    {
        if (_puts.Count < other._puts.Count)
            (_puts, other._puts) = (other._puts, _puts);
        foreach (ReadOnlyMemory<byte> key in other._puts)
        {
            if (!_puts.Add(key) && !mayRepeat)
                throw EtcdError.DuplicateKey.ToException();
        }
        if (_deletes.Count < other._deletes.Count)
            (_deletes, other._deletes) = (other._deletes, _deletes);
        foreach ((ReadOnlyMemory<byte> start, ReadOnlyMemory<byte>? end) in other._deletes.Ranges)
            _deletes.Add(start, end);
    }

    private bool PutsInto(KeyRangeSet deletes)
    {
        if (_puts.Count == 0 || deletes.Count == 0)
            return false;
        if (_puts.Count <= deletes.Count)
            return _puts.Any(deletes.Contains);
        ReadOnlyMemory<byte> last = _puts.Max;
        foreach ((ReadOnlyMemory<byte> start, ReadOnlyMemory<byte>? end) in deletes.Ranges)
        {
            if (start.Span.SequenceCompareTo(last.Span) > 0)
                return false;
            ReadOnlyMemory<byte> first = _puts.GetViewBetween(start, last).Min;
            if (end is not { } limit || first.Span.SequenceCompareTo(limit.Span) < 0)
                return true;
        }
        return false;
    }
}
