using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;
using Google.Protobuf.Collections;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// What the key-value requests do. All compares of a transaction, nested ones included, are judged on the state before
/// it; then everything that could be refused is checked; only then the first write happens.
/// <para>
/// Keys and values are only read for an answer that somebody waits for: a write without an <see cref="AnswerBudget"/> reads what it needs to
/// write, and its answer lacks ranges and previous pairs.
/// </para>
/// </summary>
public sealed class TxnApplier
{
    private const string Advice = "set limits, or read large ranges in requests of their own";

    private readonly MvccStore _store;
    private readonly TxnChecks _checks;

    /// <summary>Works on a store.</summary>
    public TxnApplier(MvccStore store)
    {
        _store = store;
        _checks = new TxnChecks(store);
    }

    /// <summary>Answers a read-only transaction on the newest state. Any thread.</summary>
    /// <exception cref="EtcdException">FutureRev, Compacted; ResourceExhausted for an answer above <see cref="MvccStore.AnswerBytesMax"/>.</exception>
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
                // What was asked for may still be there in a newer view.
            }
        }
    }

    /// <summary>Answers a read-only transaction on a view. Any thread.</summary>
    /// <exception cref="EtcdException">As <see cref="Read(TxnRequest)"/>; Compacted also when a compaction passed the view.</exception>
    public TxnResponse Read(TxnRequest request, ReadView view)
    {
        TxnResponse response;
        AnswerBudget budget = _store.NewBudget();
        try
        {
            Queue<bool> path = _checks.Judge(request, view);
            TxnChecks.CheckRanges(request, view, path);
            response = ReadBranch(request, view, path, budget);
        }
        catch (RecordMissingException missing)
        {
            throw _store.Explain(missing, view.CurrentRevision);
        }
        _store.ThrowIfCompacted(view.CurrentRevision);
        if (budget.IsExceeded)
            throw budget.Refusal(Advice);
        response.Header = new ResponseHeader { Revision = view.CurrentRevision };
        return response;
    }

    /// <summary>
    /// False when the answer to a write is within <see cref="MvccStore.AnswerBytesMax"/> whatever the state is: it returns so few pairs, or none,
    /// that it need not be checked.
    /// </summary>
    /// <param name="request">What is to be proposed.</param>
    /// <param name="pairBytesMax">Largest pair.</param>
    public bool NeedsAnswerCheck(TxnRequest request, int pairBytesMax) =>
        RequestChecks.ReturnedPairs(request) is not { } pairs || pairs * pairBytesMax > _store.AnswerBytesMax;

    /// <summary>
    /// Refuses a write that would be answered with more than <see cref="MvccStore.AnswerBytesMax"/> if it were applied now: what is refused
    /// later was done already. Any thread.
    /// </summary>
    /// <exception cref="EtcdException">ResourceExhausted.</exception>
    public void CheckAnswer(TxnRequest request)
    {
        AnswerBudget budget = _store.NewBudget();
        ReadView view = _store.View;
        try
        {
            new AnswerEstimate(_store.Ranges, view, budget).Add(request, _checks.Judge(request, view));
        }
        catch (RecordMissingException missing) when (_store.Explain(missing, view.CurrentRevision) is EtcdException)
        {
            // Compacted meanwhile. The budget is kept when the request is applied, too.
        }
        if (budget.IsExceeded)
            throw budget.Refusal(Advice);
    }

    /// <summary>Refuses a transaction as <see cref="StateMachine.Apply"/> would if it were applied now. Any thread.</summary>
    /// <exception cref="EtcdException">KeyNotFound, LeaseNotFound, FutureRev, Compacted.</exception>
    public void Check(TxnRequest request)
    {
        ReadView view = _store.View;
        Queue<bool> path = _checks.Judge(request, view);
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
        // One pair is no more than a request.
        PutResponse response = Put(txn, request, isAwaited && request.PrevKv ? new AnswerBudget(long.MaxValue) : null);
        txn.End();
        return response;
    }

    /// <exception cref="EtcdException">ResourceExhausted: it was done, but the answer is too large.</exception>
    internal DeleteRangeResponse DeleteRange(DeleteRangeRequest request, bool isAwaited)
    {
        AnswerBudget? budget = isAwaited && request.PrevKv ? _store.NewBudget() : null;
        WriteTxn txn = _store.BeginTxn();
        DeleteRangeResponse response = DeleteRange(txn, request, budget);
        txn.End();
        return budget is { IsExceeded: true } ? throw budget.Regret(response.Header.Revision) : response;
    }

    /// <exception cref="EtcdException">
    /// KeyNotFound, LeaseNotFound, FutureRev, Compacted. ResourceExhausted: it was done, but the answer is too large.
    /// </exception>
    internal TxnResponse Txn(TxnRequest request, bool isAwaited)
    {
        AnswerBudget? budget = isAwaited ? _store.NewBudget() : null;
        ReadView before = _store.WorkingView();
        Queue<bool> path = _checks.Judge(request, before);
        _checks.CheckPuts(request, before, path);
        TxnChecks.CheckRanges(request, before, path);
        WriteTxn txn = _store.BeginTxn();
        TxnResponse response = RunBranch(txn, request, path, budget);
        response.Header.Revision = txn.Revision;
        txn.End();
        return budget is { IsExceeded: true } ? throw budget.Regret(response.Header.Revision) : response;
    }

    /// <summary>Deletes keys, in the given order, in one revision.</summary>
    internal void DeleteKeys(ReadOnlySpan<ReadOnlyMemory<byte>> keys)
    {
        WriteTxn txn = _store.BeginTxn();
        foreach (ReadOnlyMemory<byte> key in keys)
            txn.DeleteRange(KeyRange.Of(key, default));
        txn.End();
    }

    private TxnResponse RunBranch(WriteTxn txn, TxnRequest request, Queue<bool> path, AnswerBudget? budget)
    {
        var response = new TxnResponse { Header = new ResponseHeader(), Succeeded = path.Dequeue() };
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

    private TxnResponse ReadBranch(TxnRequest request, ReadView view, Queue<bool> path, AnswerBudget budget)
    {
        var response = new TxnResponse { Header = new ResponseHeader(), Succeeded = path.Dequeue() };
        foreach (RequestOp op in TxnChecks.Branch(request, response.Succeeded))
        {
            response.Responses.Add(op.RequestCase switch
            {
                RequestOp.RequestOneofCase.RequestRange => new ResponseOp { ResponseRange = _store.Range(op.RequestRange, view, budget) },
                RequestOp.RequestOneofCase.RequestTxn => new ResponseOp { ResponseTxn = ReadBranch(op.RequestTxn, view, path, budget) },
                _ => throw new InvariantException("a transaction that writes was taken for one that reads"),
            });
        }
        return response;
    }

    private RangeResponse Range(WriteTxn txn, RangeRequest request, AnswerBudget? budget)
    {
        if (budget is not { IsExceeded: false })
            return new RangeResponse { Header = new ResponseHeader { Revision = txn.Revision } };
        txn.NoteRange();
        return _store.Ranges.Range(request, txn.View, budget);
    }

    private static PutResponse Put(WriteTxn txn, PutRequest request, AnswerBudget? budget)
    {
        bool showsOld = request.PrevKv && budget is { IsExceeded: false };
        KeyValue? old = showsOld || request.IgnoreValue || request.IgnoreLease ? txn.Get(request.Key.Span) : null;
        ByteString value = request.IgnoreValue ? old!.Value : request.Value;
        long lease = request.IgnoreLease ? old!.Lease : request.Lease;
        txn.Put(request.Key, value, lease);
        var response = new PutResponse { Header = new ResponseHeader { Revision = txn.Revision } };
        if (showsOld && old is not null && budget!.TryTake(old.Key.Length + old.Value.Length))
            response.PrevKv = old;
        return response;
    }

    private static DeleteRangeResponse DeleteRange(WriteTxn txn, DeleteRangeRequest request, AnswerBudget? budget)
    {
        var response = new DeleteRangeResponse();
        response.Deleted = txn.DeleteRange(
            KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory), response.PrevKvs, request.PrevKv ? budget : null);
        response.Header = new ResponseHeader { Revision = txn.Revision };
        return response;
    }
}
