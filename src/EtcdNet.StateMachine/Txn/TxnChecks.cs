using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// Which way a transaction takes, and everything that can refuse it on that way, judged on the state before it: no member may come to
/// another outcome, whether a client waits there or not.
/// </summary>
internal sealed class TxnChecks(MvccStore store)
{
    private readonly CompareEvaluator _compares = new(store.Ranges);

    /// <summary>Which branch each transaction takes, parents before their children.</summary>
    public Queue<bool> Judge(TxnRequest request, ReadView view)
    {
        var path = new Queue<bool>();
        Judge(request, view, path);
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

    /// <summary>The operations that follow from the compares.</summary>
    public static ReadOnlySpan<RequestOp> Branch(TxnRequest request, bool succeeded) => (succeeded ? request.Success : request.Failure).AsSpan();

    /// <summary>Demands the key of a put that keeps the value or lease it has.</summary>
    /// <exception cref="EtcdException">KeyNotFound.</exception>
    public static void RequireKey(PutRequest request, ReadView view)
    {
        if (!RangeReader.TryFind(view, request.Key.Span, view.CurrentRevision, out _))
            throw EtcdError.KeyNotFound.ToException();
    }

    private static ReadOnlySpan<RequestOp> NextBranch(TxnRequest request, scoped ref Queue<bool>.Enumerator path) =>
        path.MoveNext() ? Branch(request, path.Current) : throw new InvariantException("a transaction was checked that had not been judged");

    private void Judge(TxnRequest request, ReadView view, Queue<bool> path)
    {
        bool succeeded = _compares.HoldsAll(request.Compare.AsSpan(), view);
        path.Enqueue(succeeded);
        foreach (RequestOp op in Branch(request, succeeded))
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
                Judge(op.RequestTxn, view, path);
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
            // The check of conflicts does not see a deletion without an end, as in etcd, which ends with a panic here.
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

    /// <summary>Inside a transaction a negative revision is one that was compacted, not "now" (etcd does so).</summary>
    private static void CheckRevision(long revision, ReadView view)
    {
        if (revision > view.CurrentRevision)
            throw EtcdError.FutureRev.ToException();
        if (revision != 0 && revision < view.CompactRevision)
            throw EtcdError.Compacted.ToException();
    }
}
