using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// Chooses a transaction's branches and validates their operations against the state before the transaction. The
/// outcome must be the same on every member, whether or not a client is waiting there.
/// </summary>
internal sealed class TxnChecks(MvccStore store)
{
    private readonly CompareEvaluator _compares = new(store.Records);

    /// <summary>
    /// Evaluates the comparisons and returns the branch taken (true for success) by the transaction and then by each
    /// nested transaction that runs, in pre-order.
    /// </summary>
    public Queue<bool> ChooseBranches(TxnRequest request, ReadView view)
    {
        var path = new Queue<bool>();
        ChooseBranches(request, view, path);
        return path;
    }

    /// <exception cref="EtcdException">KeyNotFound, LeaseNotFound.</exception>
    public void CheckPuts(TxnRequest request, ReadView view, Queue<bool> path)
    {
        Queue<bool>.Enumerator steps = path.GetEnumerator();
        KeyRangeSet? deleted = null;
        CheckPuts(request, view, ref steps, ref deleted);
    }

    /// <exception cref="EtcdException">FutureRev, Compacted.</exception>
    public static void CheckRanges(TxnRequest request, ReadView view, Queue<bool> path)
    {
        Queue<bool>.Enumerator steps = path.GetEnumerator();
        CheckRangesOn(ref steps, request, view);
    }

    /// <summary>Returns the operations of the success or failure branch.</summary>
    public static ReadOnlySpan<RequestOp> Branch(TxnRequest request, bool succeeded) => (succeeded ? request.Success : request.Failure).AsSpan();

    /// <summary>Requires the key to exist, for a put that keeps the current value or lease.</summary>
    /// <exception cref="EtcdException">KeyNotFound.</exception>
    public static void RequireKey(PutRequest request, ReadView view)
    {
        if (!view.Index.TryGetLive(request.Key.Span, view.CurrentRevision, out _))
            throw EtcdError.KeyNotFound.ToException();
    }

    private static ReadOnlySpan<RequestOp> NextBranch(TxnRequest request, scoped ref Queue<bool>.Enumerator path) =>
        path.MoveNext()
            ? Branch(request, path.Current)
            : throw new InvariantException("a transaction was checked before its comparisons were evaluated");

    private void ChooseBranches(TxnRequest request, ReadView view, Queue<bool> path)
    {
        bool succeeded = _compares.HoldsAll(request.Compare.AsSpan(), view);
        path.Enqueue(succeeded);
        foreach (RequestOp op in Branch(request, succeeded))
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
                ChooseBranches(op.RequestTxn, view, path);
        }
    }

    private void CheckPuts(TxnRequest request, ReadView view, ref Queue<bool>.Enumerator path, ref KeyRangeSet? deleted)
    {
        foreach (RequestOp op in NextBranch(request, ref path))
        {
            switch (op.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestDeleteRange:
                    (deleted ??= new KeyRangeSet()).Add(KeyRange.Of(op.RequestDeleteRange.Key.Memory, op.RequestDeleteRange.RangeEnd.Memory));
                    break;
                case RequestOp.RequestOneofCase.RequestPut:
                    CheckPut(op.RequestPut, view, deleted);
                    break;
                case RequestOp.RequestOneofCase.RequestTxn:
                    CheckPuts(op.RequestTxn, view, ref path, ref deleted);
                    break;
            }
        }
    }

    private void CheckPut(PutRequest request, ReadView view, KeyRangeSet? deleted)
    {
        if (request.IgnoreValue || request.IgnoreLease)
        {
            RequireKey(request, view);
            // An earlier operation of the transaction may delete the key, because the duplicate-key check misses
            // open-ended deletes, as in etcd. etcd then panics; here the transaction is rejected.
            if (deleted is not null && deleted.Contains(request.Key.Memory))
                throw EtcdError.KeyNotFound.ToException();
        }
        if (request.Lease != 0 && !store.Leases.Contains(request.Lease))
            throw EtcdError.LeaseNotFound.ToException();
    }

    private static void CheckRangesOn(ref Queue<bool>.Enumerator path, TxnRequest request, ReadView view)
    {
        foreach (RequestOp op in NextBranch(request, ref path))
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestRange)
                CheckRevision(op.RequestRange.Revision, view);
            else if (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
                CheckRangesOn(ref path, op.RequestTxn, view);
        }
    }

    /// <summary>
    /// Validates a read revision. As in etcd, a negative revision in a transaction counts as compacted, not as current.
    /// </summary>
    private static void CheckRevision(long revision, ReadView view)
    {
        if (revision > view.CurrentRevision)
            throw EtcdError.FutureRev.ToException();
        if (revision != 0 && revision < view.CompactRevision)
            throw EtcdError.Compacted.ToException();
    }
}
