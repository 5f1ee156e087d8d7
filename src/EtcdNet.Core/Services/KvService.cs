using System.Runtime.CompilerServices;
using EtcdNet.Core.Audit;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Compaction;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Policies;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Alarms;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Txn;
using Google.Protobuf;

namespace EtcdNet.Core.Services;

/// <summary>
/// Implements etcdserverpb.KV. Requests are validated in the same order and with the same errors as in etcd. Writes go
/// through the Raft log. Reads are made linearizable by <see cref="IReadIndexGate"/> unless they are serializable.
/// </summary>
public sealed partial class KvService
{
    // A proposal cannot be withdrawn, so a write keeps waiting, and keeps its memory reserved, if its client
    // disconnects. The wait ends with the call's Expiry or the request timeout.
    private static readonly CancellationToken NotCancelled = CancellationToken.None;

    private readonly MvccStore _store;
    private readonly TxnApplier _txns;
    private readonly AlarmStore _alarms;
    private readonly Proposer _proposer;
    private readonly IReadIndexGate _reads;
    private readonly AuthGuard _guard;
    private readonly HeaderSource _headers;
    private readonly QuotaGuard _quota;
    private readonly CompactionWaiters _compactions;
    private readonly KeyAudit _audit;
    private readonly ReadLanes _lanes;
    private readonly int _txnOpsMax;
    private readonly TimeProvider _time;

    internal KvService(
        StateMachine.StateMachine machine, Proposer proposer, IReadIndexGate reads, AuthGuard guard,
        HeaderSource headers, QuotaGuard quota, CompactionWaiters compactions, KeyAudit audit, int txnOpsMax,
        WorkLanes lanes, TimeProvider time)
    {
        _store = machine.Store;
        _txns = machine.Txns;
        _alarms = machine.Alarms;
        _proposer = proposer;
        _reads = reads;
        _guard = guard;
        _headers = headers;
        _quota = quota;
        _compactions = compactions;
        _audit = audit;
        _txnOpsMax = txnOpsMax;
        _lanes = new ReadLanes(lanes);
        _time = time;
    }

    /// <summary>Enforces the prefix quotas; null without a policy file. Set before clients are served.</summary>
    internal QuotaProposer? PrefixQuotas { get; set; }

    /// <summary>Writes one key.</summary>
    /// <exception cref="EtcdException">
    /// EmptyKey, ValueProvided, LeaseProvided, KeyNotFound, LeaseNotFound, NoSpace, or any error of a proposal, such as
    /// a timeout.
    /// </exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<PutResponse> PutAsync(PutRequest request, CallContext call)
    {
        RequestChecks.Check(request);
        await _quota.CheckPutAsync(request, call).ConfigureAwait(false);
        if (request.PrevKv)
        {
            int? size = RangeSizes.OfSmall(request.Key.Memory, default, _store.View);
            await CheckBeforeProposingAsync(Wrap(new RequestOp { RequestPut = request }), size, call)
                .ConfigureAwait(false);
        }
        var response = (PutResponse)await ProposeWriteAsync(new InternalRaftRequest { Put = request }, call)
            .ConfigureAwait(false);
        _headers.Complete(response.Header);
        return response;
    }

    /// <summary>Deletes one key or a range.</summary>
    /// <exception cref="EtcdException">
    /// EmptyKey, ResourceExhausted for too many previous pairs, or any error of a proposal, such as a timeout.
    /// </exception>
    public async ValueTask<DeleteRangeResponse> DeleteRangeAsync(DeleteRangeRequest request, CallContext call)
    {
        RequestChecks.Check(request);
        if (request.PrevKv)
        {
            int? size = RangeSizes.OfSmall(request.Key.Memory, request.RangeEnd.Memory, _store.View);
            await CheckBeforeProposingAsync(Wrap(new RequestOp { RequestDeleteRange = request }), size, call)
                .ConfigureAwait(false);
        }
        var response = (DeleteRangeResponse)await ProposeWriteAsync(new() { DeleteRange = request }, call)
            .ConfigureAwait(false);
        _headers.Complete(response.Header);
        return response;
    }

    /// <summary>Evaluates the comparisons and runs the success or failure operations, all in one revision.</summary>
    /// <exception cref="EtcdException">
    /// TooManyOps, DuplicateKey, an error of one of the operations, or ResourceExhausted if the response needs too much
    /// memory.
    /// </exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<TxnResponse> TxnAsync(TxnRequest request, CallContext call)
    {
        RequestChecks.Check(request, _txnOpsMax);
        await ResponseMemory.ReserveOperationsAsync(call, TxnSizes.CountOperations(request)).ConfigureAwait(false);
        TxnResponse response;
        if (RequestChecks.IsReadOnly(request))
        {
            if (!RequestChecks.IsSerializable(request))
            {
                await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
                call.ReadConfirmed();
            }
            long cost = ReadCosts.Of(request, _store.View);
            await _lanes.EnterAsync(cost, call);
            response = await ReadAdmittedAsync(request, cost, call).ConfigureAwait(false);
        }
        else
        {
            await _quota.CheckTxnAsync(request, call).ConfigureAwait(false);
            await CheckBeforeProposingAsync(request, TxnSizes.Of(request, _store.View).SmallBytes, call)
                .ConfigureAwait(false);
            response = (TxnResponse)await ProposeWriteAsync(new InternalRaftRequest { Txn = request }, call)
                .ConfigureAwait(false);
        }
        _headers.Complete(response.Header);
        return response;
    }

    /// <summary>Discards the history before a revision.</summary>
    /// <exception cref="EtcdException">Compacted, FutureRev, or any error of a proposal, such as a timeout.</exception>
    public async ValueTask<CompactionResponse> CompactAsync(CompactionRequest request, CallContext call)
    {
        var proposal = new InternalRaftRequest { Compaction = request };
        var response = (CompactionResponse)await _audit.WatchAsync(ProposeAsAdminAsync(proposal, call), proposal, call)
            .ConfigureAwait(false);
        if (request.Physical)
            await _compactions.WaitAsync(request.Revision, call.Cancellation).ConfigureAwait(false);
        response.Header ??= new ResponseHeader();
        response.Header.Revision = _store.CurrentRevision;
        _headers.Complete(response.Header);
        return response;
    }

    private ValueTask<TxnResponse> ReadAdmittedAsync(TxnRequest request, long cost, CallContext call) =>
        _guard.ReadAsync(request, call, (this, request, cost, call), static async (state, _, _) =>
        {
            (KvService kv, TxnRequest request, long cost, CallContext call) = state;
            await kv._lanes.EnterAsync(cost, call);
            await kv.ReserveComparisonsAsync(request, call).ConfigureAwait(false);
            long bytes = TxnSizes.Of(request, kv._store.View).SmallBytes
                ?? await kv.EstimateAsync(request, cost, call).ConfigureAwait(false);
            await ResponseMemory.ReserveMessageAsync(call, bytes).ConfigureAwait(false);
            await kv._lanes.EnterAsync(cost + (bytes / LongWork.BytesPerItem), call);
            using ReadLanes.Reading reading = kv._lanes.Begin();
            return kv._txns.Read(request);
        });

    private ValueTask<IMessage> ProposeWriteAsync(InternalRaftRequest request, CallContext call) => _audit.WatchAsync(
        PrefixQuotas is { } quotas && request.DeleteRange is null
            ? quotas.ProposeAsync(request, call)
            : _guard.ProposeAsync(_proposer, request, call, NotCancelled),
        request, call);

    private async ValueTask<IMessage> ProposeAsAdminAsync(InternalRaftRequest request, CallContext call)
    {
        await _guard.RequireAdminForChangeAsync(call).ConfigureAwait(false);
        return await _guard.ProposeAsync(_proposer, request, call, NotCancelled).ConfigureAwait(false);
    }

    /// <summary>
    /// Checks a transaction's response size and read revisions before it is proposed, because afterwards it cannot
    /// safely be rejected for either. If the response turned out to be too large for this member, the writes would be
    /// applied anyway. If a read named an unavailable revision, members that run etcd 3.6 or earlier would still apply
    /// the writes.
    /// </summary>
    private async ValueTask CheckBeforeProposingAsync(TxnRequest request, long? smallBytes, CallContext call)
    {
        // Wait for a quorum, because this member may not have applied a recent write, compaction or disarm yet.
        bool namesRevision = RequestChecks.HasExplicitRevision(request);
        if (namesRevision || IsNestedPutWithoutSpace(request))
        {
            await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
            // An alarm's error takes priority over a revision error. The applier would return it too, but the alarm
            // could be disarmed before the unchecked transaction is applied.
            EtcdError? blocked = _alarms.HasCorrupt ? EtcdError.Corrupt
                : _alarms.HasNoSpace && RequestChecks.HasPut(request) ? EtcdError.NoSpace
                : null;
            if (blocked is not null)
            {
                // The errors of proposing come first: an oversized request, and a missing or invalid token.
                if (request.CalculateSize() > _proposer.RequestBytesMax)
                    return;
                await _guard.RequireUserAsync(call).ConfigureAwait(false);
                throw blocked.ToException();
            }
        }
        bool isLarge = smallBytes is not <= ResponseMemory.FreeBytes;
        if (!namesRevision && !isLarge)
            return;
        // The errors of the revision and size checks reveal stored data, so only authorized callers may see them.
        if (_guard.IsOn && !await IsAdmittedAsync(request, namesRevision, call).ConfigureAwait(false))
            return;
        long cost = ReadCosts.Of(request, _store.View);
        await _lanes.EnterAsync(cost, call);
        await ReserveComparisonsAsync(request, call).ConfigureAwait(false);
        if (namesRevision)
            await CheckAsync(request, cost, call).ConfigureAwait(false);
        if (!isLarge)
            return;
        long bytes = smallBytes ?? await EstimateAsync(request, cost, call).ConfigureAwait(false);
        _txns.CheckResponseSize(bytes);
        await ResponseMemory.ReserveMessageAsync(call, bytes).ConfigureAwait(false);
        // A compaction may have been applied during the wait.
        if (namesRevision)
            await CheckAsync(request, cost, call).ConfigureAwait(false);
    }

    private async ValueTask CheckAsync(TxnRequest request, long cost, CallContext call)
    {
        await _lanes.EnterAsync(cost, call);
        using ReadLanes.Reading reading = _lanes.Begin();
        _txns.Check(request);
    }

    /// <summary>
    /// Returns whether a NOSPACE alarm blocks a put in a nested transaction. Such a request must not reach the log,
    /// because etcd releases before 3.5.33 and 3.6.14 would apply it and diverge from this member.
    /// </summary>
    private bool IsNestedPutWithoutSpace(TxnRequest request) =>
        _alarms.HasNoSpace && !_alarms.HasCorrupt && request.Success.Concat(request.Failure)
            .Any(static operation => operation.RequestTxn is { } nested && RequestChecks.HasPut(nested));

    /// <summary>
    /// Returns whether the local auth state permits a transaction. Callers must not reject a write on false,
    /// because this member may not have applied a recent grant yet.
    /// </summary>
    private async ValueTask<bool> IsAdmittedAsync(TxnRequest request, bool namesRevision, CallContext call)
    {
        try
        {
            await _guard.AdmitAsync(request, call).ConfigureAwait(false);
            return true;
        }
        // Without a revision, the size of stored data has caused this check, which must not change the caller's error.
        catch (EtcdException refusal) when (!namesRevision || refusal.Message == EtcdError.PermissionDenied.Message)
        {
            return false;
        }
    }

    /// <summary>Reserves the buffer and the copy that a comparison needs to read a value.</summary>
    private ValueTask ReserveComparisonsAsync(TxnRequest request, CallContext call) =>
        ResponseMemory.ReserveMessageAsync(
            call, TxnSizes.OfComparedRecord(request, _store.View, _proposer.RequestBytesMax));

    private static TxnRequest Wrap(RequestOp operation) => new() { Success = { operation } };

    /// <summary>Returns the memory of a large response. Estimating it sorts keys as the read itself does.</summary>
    private async ValueTask<long> EstimateAsync(TxnRequest request, long cost, CallContext call)
    {
        // Large records are read to find their sizes.
        long record = Math.Max(0, RecordBytesMax - call.Memory.Bytes);
        await ResponseMemory.ReserveAsync(call, record + TxnSizes.OfOrdering(request, _store.View))
            .ConfigureAwait(false);
        await _lanes.EnterAsync(cost, call);
        using ReadLanes.Reading reading = _lanes.Begin();
        long bytes = _txns.EstimateResponseSize(request);
        call.Memory.Release(Math.Max(0, record - (2 * bytes)));
        return bytes;
    }
}
