using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// Executes key-value requests. It first evaluates all comparisons, including nested ones, on the state before the
/// transaction. It then runs every check that can reject the request, and only then writes.
/// <para>
/// Response data is read only if a client is waiting. A write without an <see cref="ResponseBudget"/> reads only what
/// the write needs, and its response omits ranges and previous values.
/// </para>
/// </summary>
public sealed class TxnApplier
{
    private const string Advice = "set limits, or read large ranges in separate requests";

    private readonly MvccStore _store;
    private readonly TxnChecks _checks;

    public TxnApplier(MvccStore store)
    {
        _store = store;
        _checks = new TxnChecks(store);
    }

    /// <summary>Executes a read-only transaction on the newest state. Thread-safe.</summary>
    /// <exception cref="EtcdException">
    /// FutureRev, Compacted; ResourceExhausted if the response exceeds <see cref="MvccStore.ResponseBytesMax"/>.
    /// </exception>
    public TxnResponse Read(TxnRequest request)
    {
        while (true)
        {
            ReadView view = _store.View;
            try
            {
                return Read(request, view);
            }
            catch (EtcdException) when (_store.IsOvertaken(view))
            {
                // The view's revision was compacted during the read. Retry, because a newer view may still satisfy the
                // request.
            }
        }
    }

    /// <summary>Executes a read-only transaction on the given view. Thread-safe.</summary>
    /// <exception cref="EtcdException">
    /// As <see cref="Read(TxnRequest)"/>; Compacted also if the view's own revision has been compacted.
    /// </exception>
    public TxnResponse Read(TxnRequest request, ReadView view)
    {
        TxnResponse response;
        ResponseBudget budget = _store.NewBudget();
        try
        {
            Queue<bool> path = _checks.ChooseBranches(request, view);
            TxnChecks.CheckRanges(request, view, path);
            response = ReadBranch(request, view, path, budget);
        }
        catch (RecordMissingException missing)
        {
            throw _store.Explain(missing, view.CurrentRevision);
        }
        _store.ThrowIfCompacted(view.CurrentRevision);
        if (budget.IsExceeded)
            throw budget.Rejection(Advice);
        response.Header = new ResponseHeader { Revision = view.CurrentRevision };
        return response;
    }

    /// <summary>
    /// Returns the memory of a response on the current state. It stops counting just above
    /// <see cref="MvccStore.ResponseBytesMax"/>. Thread-safe.
    /// </summary>
    public long EstimateResponseSize(TxnRequest request)
    {
        ResponseBudget budget = _store.NewBudget();
        ReadView view = _store.View;
        try
        {
            new ResponseSizeEstimator(view, budget) { IsWrite = !RequestChecks.IsReadOnly(request) }
                .Add(request, _checks.ChooseBranches(request, view));
        }
        catch (RecordMissingException missing) when (
            RequestChecks.IsReadOnly(request) || _store.Explain(missing, view.CurrentRevision) is EtcdException)
        {
            // A compaction removed a record, so the estimate is incomplete. That is acceptable, because executing the
            // request checks its revisions and the size limit again.
        }
        return budget.Taken;
    }

    /// <summary>
    /// Rejects a write whose estimated response exceeds <see cref="MvccStore.ResponseBytesMax"/>. Call it before
    /// proposing, because an error at apply time cannot undo the write. Thread-safe.
    /// </summary>
    /// <exception cref="EtcdException">ResourceExhausted.</exception>
    public void CheckResponseSize(long estimate)
    {
        if (estimate > _store.ResponseBytesMax)
            throw _store.NewBudget().Rejection(Advice);
    }

    /// <summary>
    /// Throws the error that <see cref="StateMachine.Apply"/> would return for a transaction on the current state.
    /// Thread-safe.
    /// </summary>
    /// <exception cref="EtcdException">KeyNotFound, LeaseNotFound, FutureRev, Compacted.</exception>
    public void Check(TxnRequest request)
    {
        ReadView view = _store.View;
        Queue<bool> path = _checks.ChooseBranches(request, view);
        _checks.CheckPuts(request, view, path);
        TxnChecks.CheckRanges(request, view, path);
    }

    /// <exception cref="EtcdException">LeaseNotFound, KeyNotFound.</exception>
    internal PutResponse Put(PutRequest request, bool isAwaited)
    {
        if (request.Lease != 0 && !_store.Leases.Contains(request.Lease))
            throw EtcdError.LeaseNotFound.ToException();
        if (request.IgnoreValue || request.IgnoreLease)
            TxnChecks.RequireKey(request, _store.WorkingView());
        WriteTxn txn = _store.BeginTxn();
        // The response needs no size limit: it holds at most one previous pair, which once fit in a request.
        PutResponse response =
            Put(txn, request, isAwaited && request.PrevKv ? new ResponseBudget(long.MaxValue) : null);
        txn.End();
        return response;
    }

    /// <exception cref="EtcdException">
    /// ResourceExhausted: the delete was applied, but the response is too large.
    /// </exception>
    internal DeleteRangeResponse DeleteRange(DeleteRangeRequest request, bool isAwaited)
    {
        ResponseBudget? budget = isAwaited && request.PrevKv ? _store.NewBudget() : null;
        WriteTxn txn = _store.BeginTxn();
        DeleteRangeResponse response = DeleteRange(txn, request, budget);
        txn.End();
        return budget is { IsExceeded: true } ? throw budget.AppliedButTooLarge(response.Header.Revision) : response;
    }

    /// <exception cref="EtcdException">
    /// KeyNotFound, LeaseNotFound, FutureRev, Compacted. ResourceExhausted: the transaction was applied, but the
    /// response is too large.
    /// </exception>
    internal TxnResponse Txn(TxnRequest request, bool isAwaited)
    {
        ResponseBudget? budget = isAwaited ? _store.NewBudget() : null;
        ReadView before = _store.WorkingView();
        Queue<bool> path = _checks.ChooseBranches(request, before);
        _checks.CheckPuts(request, before, path);
        TxnChecks.CheckRanges(request, before, path);
        WriteTxn txn = _store.BeginTxn();
        TxnResponse response = RunBranch(txn, request, path, budget);
        response.Header.Revision = txn.Revision;
        txn.End();
        return budget is { IsExceeded: true } ? throw budget.AppliedButTooLarge(response.Header.Revision) : response;
    }

    /// <summary>Deletes keys, in the given order, in one revision.</summary>
    internal void DeleteKeys(ReadOnlySpan<ReadOnlyMemory<byte>> keys)
    {
        WriteTxn txn = _store.BeginTxn();
        foreach (ReadOnlyMemory<byte> key in keys)
            txn.DeleteRange(KeyRange.Of(key, default));
        txn.End();
    }

    private TxnResponse RunBranch(WriteTxn txn, TxnRequest request, Queue<bool> path, ResponseBudget? budget)
    {
        var response = new TxnResponse { Header = new ResponseHeader(), Succeeded = path.Dequeue() };
        response.Responses.Capacity = TxnChecks.Branch(request, response.Succeeded).Length;
        foreach (RequestOp op in TxnChecks.Branch(request, response.Succeeded))
        {
            response.Responses.Add(op.RequestCase switch
            {
                RequestOp.RequestOneofCase.RequestRange => new ResponseOp { ResponseRange = Range(txn, op.RequestRange, budget) },
                RequestOp.RequestOneofCase.RequestPut => new ResponseOp { ResponsePut = Put(txn, op.RequestPut, budget) },
                RequestOp.RequestOneofCase.RequestDeleteRange => new ResponseOp { ResponseDeleteRange = DeleteRange(txn, op.RequestDeleteRange, budget) },
                RequestOp.RequestOneofCase.RequestTxn => new ResponseOp { ResponseTxn = RunBranch(txn, op.RequestTxn, path, budget) },
                _ => new ResponseOp(),
            });
        }
        return response;
    }

    private TxnResponse ReadBranch(TxnRequest request, ReadView view, Queue<bool> path, ResponseBudget budget)
    {
        var response = new TxnResponse { Header = new ResponseHeader(), Succeeded = path.Dequeue() };
        response.Responses.Capacity = TxnChecks.Branch(request, response.Succeeded).Length;
        foreach (RequestOp op in TxnChecks.Branch(request, response.Succeeded))
        {
            response.Responses.Add(op.RequestCase switch
            {
                RequestOp.RequestOneofCase.RequestRange => new ResponseOp { ResponseRange = _store.Range(op.RequestRange, view, budget) },
                RequestOp.RequestOneofCase.RequestTxn => new ResponseOp { ResponseTxn = ReadBranch(op.RequestTxn, view, path, budget) },
                _ => throw new InvariantException("a write transaction was executed as read-only"),
            });
        }
        return response;
    }

    private RangeResponse Range(WriteTxn txn, RangeRequest request, ResponseBudget? budget)
    {
        if (budget is not { IsExceeded: false })
            return new RangeResponse { Header = new ResponseHeader { Revision = txn.Revision } };
        txn.NoteRange();
        return _store.Ranges.Range(request, txn.View, budget);
    }

    private static PutResponse Put(WriteTxn txn, PutRequest request, ResponseBudget? budget)
    {
        bool showsOld = request.PrevKv && budget is { IsExceeded: false };
        KeyValue? old = showsOld || request.IgnoreValue || request.IgnoreLease ? txn.Get(request.Key) : null;
        ByteString value = request.IgnoreValue ? old!.Value : request.Value;
        long lease = request.IgnoreLease ? old!.Lease : request.Lease;
        txn.Put(request.Key, value, lease);
        var response = new PutResponse { Header = new ResponseHeader { Revision = txn.Revision } };
        if (showsOld && old is not null && budget!.TryTake(old.Key.Length + old.Value.Length))
            response.PrevKv = old;
        return response;
    }

    private static DeleteRangeResponse DeleteRange(WriteTxn txn, DeleteRangeRequest request, ResponseBudget? budget)
    {
        var response = new DeleteRangeResponse();
        response.Deleted = txn.DeleteRange(
            KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory), response.PrevKvs, request.PrevKv ? budget : null);
        response.Header = new ResponseHeader { Revision = txn.Revision };
        return response;
    }
}
