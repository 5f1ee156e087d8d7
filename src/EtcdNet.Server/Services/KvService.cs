using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Auth;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Compaction;
using EtcdNet.Server.Consensus.Proposals;
using EtcdNet.Server.Policies;
using EtcdNet.StateMachine.Alarms;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Txn;
using Google.Protobuf;

namespace EtcdNet.Server.Services;

/// <summary>
/// Implements etcdserverpb.KV. Requests are validated in the same order and with the same errors as in etcd. Writes go
/// through the Raft log. Reads are made linearizable by <see cref="IReadIndexGate"/> unless they are serializable.
/// </summary>
public sealed class KvService
{
    // Writes are proposed without the call's cancellation token. A proposal cannot be withdrawn, and the proposer
    // enforces the client's deadline and its own timeout. Ignoring cancellation saves a token and a registration per
    // request.
    private static readonly CancellationToken NotCancelled = CancellationToken.None;

    // Up to this many pairs are cheaper to return as a protobuf message than to encode while sending. The message size
    // is bounded, because no pair exceeds the request limit.
    private const int PairsInMessageMax = 32;

    // Values above this size are sent from pooled buffers instead of a protobuf message, because allocating just a few
    // such arrays triggers a full GC.
    private const int ValueInMessageMax = 64 << 10;

    // Reads of more keys move to the thread pool. Reading this many takes about a millisecond.
    private const int KeysAtOnceMax = 1000;

    // While measuring a large response, yield the thread after this many MeasureNext calls (about half a megabyte).
    private const int SlicesPerTurn = 16;

    private readonly MvccStore _store;
    private readonly TxnApplier _txns;
    private readonly AlarmStore _alarms;
    private readonly Proposer _proposer;
    private readonly IReadIndexGate _reads;
    private readonly AuthGuard _guard;
    private readonly HeaderSource _headers;
    private readonly QuotaGuard _quota;
    private readonly CompactionWaiters _compactions;
    private readonly int _txnOpsMax;
    private readonly TimeProvider _time;
    // Set once a read has returned a large value. Until then, single-key reads skip looking up the value's size.
    private volatile bool _hasLargeValues;

    internal KvService(
        StateMachine.StateMachine machine, Proposer proposer, IReadIndexGate reads, AuthGuard guard, HeaderSource headers, QuotaGuard quota,
        CompactionWaiters compactions, int txnOpsMax, TimeProvider time)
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
        _txnOpsMax = txnOpsMax;
        _time = time;
    }

    /// <summary>Enforces the prefix quotas; null without a policy file. Set before clients are served.</summary>
    internal QuotaProposer? PrefixQuotas { get; set; }

    /// <summary>Reads one key or a range.</summary>
    /// <exception cref="EtcdException">
    /// EmptyKey, InvalidSortOption, Compacted, FutureRev or an authorization error. A linearizable read can also time
    /// out or find no leader.
    /// </exception>
    public ValueTask<RangeResponse> RangeAsync(RangeRequest request, CallContext call)
    {
        RequestChecks.Check(request);
        ValueTask confirmed = request.Serializable ? ValueTask.CompletedTask : _reads.WaitAsync(call);
        return confirmed.IsCompletedSuccessfully && TryReadUnguarded(request) is { } response
            ? new(response)
            : AfterConfirmation(confirmed, request, call);

        async ValueTask<RangeResponse> AfterConfirmation(ValueTask wait, RangeRequest range, CallContext context)
        {
            await wait.ConfigureAwait(false);
            NoteConfirmed(range, context);
            // Do not run a long read on the calling thread, which may be the connection's reader.
            if (KeysNow(range) > KeysAtOnceMax)
                await Task.Yield();
            return await ReadAdmittedAsync(range, context).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Like <see cref="RangeAsync"/>, for transports that can send a response while it is encoded. A large range is
    /// returned as an <see cref="IEncodedResponse"/> and is never held in memory. Small ranges and ranges sorted by
    /// value are returned as messages.
    /// </summary>
    /// <exception cref="EtcdException">As <see cref="RangeAsync"/>.</exception>
    public ValueTask<(RangeResponse? Message, IEncodedResponse? Encoded)> RespondToRangeAsync(RangeRequest request, CallContext call)
    {
        RequestChecks.Check(request);
        ValueTask confirmed = request.Serializable ? ValueTask.CompletedTask : _reads.WaitAsync(call);
        long keys = KeysNow(request);
        if (!confirmed.IsCompletedSuccessfully || keys > KeysAtOnceMax || IsLarge(request, keys) || TryReadUnguarded(request) is not { } response)
            return AfterConfirmation(confirmed, request, call);
        if (!_hasLargeValues && response.Kvs is [{ Value.Length: > ValueInMessageMax }])
            _hasLargeValues = true;
        return new((response, null));

        async ValueTask<(RangeResponse?, IEncodedResponse?)> AfterConfirmation(ValueTask wait, RangeRequest range, CallContext context)
        {
            await wait.ConfigureAwait(false);
            NoteConfirmed(range, context);
            long keysNow = KeysNow(range);
            if (keysNow > KeysAtOnceMax)
                await Task.Yield();
            return IsLarge(range, keysNow)
                ? (null, await EncodeAdmittedAsync(range, context).ConfigureAwait(false))
                : (TryReadUnguarded(range) ?? await ReadAdmittedAsync(range, context).ConfigureAwait(false), null);
        }
    }

    /// <summary>Streams a range in several messages, all read at one revision (etcd 3.7).</summary>
    /// <exception cref="EtcdException">
    /// As <see cref="RangeAsync"/>; Unimplemented for sort orders and revision filters.
    /// </exception>
    public async Task RangeStreamAsync(RangeRequest request, IResponseStream<RangeStreamResponse> responses, CallContext call)
    {
        RequestChecks.Check(request);
        RangeStreamer.Check(request);
        if (!request.Serializable)
            await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
        // Sorting by value needs all values in memory.
        if (request.CountOnly || request.SortTarget == RangeRequest.Types.SortTarget.Value)
        {
            RangeResponse response = await ReadAdmittedAsync(request, call).ConfigureAwait(false);
            await RangeStreamer.SendLoadedAsync(response, responses, call.Cancellation).ConfigureAwait(false);
            return;
        }
        using PinnedRange range = await OpenAdmittedAsync(request, call).ConfigureAwait(false);
        await RangeStreamer.RunAsync(range, _headers, _time, responses, call).ConfigureAwait(false);
    }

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
            await CheckBeforeProposingAsync(new TxnRequest { Success = { new RequestOp { RequestDeleteRange = request } } }, call).ConfigureAwait(false);
        IMessage outcome = await _guard
            .ProposeAsync(_proposer, new InternalRaftRequest { DeleteRange = request }, call, NotCancelled).ConfigureAwait(false);
        var response = (DeleteRangeResponse)outcome;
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
        TxnResponse response;
        if (RequestChecks.IsReadOnly(request))
        {
            if (!RequestChecks.IsSerializable(request))
            {
                await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
                call.ReadConfirmed();
            }
            // The transaction may read any number of keys, so do not run it on the calling thread.
            await Task.Yield();
            AuthorizationResult admission;
            int turn = 0;
            do
            {
                admission = await _guard.AdmitAsync(request, call).ConfigureAwait(false);
                response = _txns.Read(request);
            }
            while (!_guard.Holds(admission, ++turn, call));
        }
        else
        {
            await _quota.CheckTxnAsync(request, call).ConfigureAwait(false);
            await CheckBeforeProposingAsync(request, call).ConfigureAwait(false);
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
        await _guard.RequireAdminAsync(call).ConfigureAwait(false);
        var response = (CompactionResponse)await _guard
            .ProposeAsync(_proposer, new InternalRaftRequest { Compaction = request }, call, NotCancelled).ConfigureAwait(false);
        if (request.Physical)
            await _compactions.WaitAsync(request.Revision, call.Cancellation).ConfigureAwait(false);
        response.Header ??= new ResponseHeader();
        response.Header.Revision = _store.CurrentRevision;
        _headers.Complete(response.Header);
        return response;
    }

    private ValueTask<IMessage> ProposeWriteAsync(InternalRaftRequest request, CallContext call) =>
        PrefixQuotas is { } quotas
            ? quotas.ProposeAsync(request, call)
            : _guard.ProposeAsync(_proposer, request, call, NotCancelled);

    /// <summary>
    /// Checks a transaction's response size and read revisions before it is proposed, because afterwards it cannot
    /// safely be rejected for either. If the response turned out to be too large for this member, the writes would be
    /// applied anyway. If a read named an unavailable revision, members that run etcd 3.6 or earlier would still apply
    /// the writes.
    /// </summary>
    private async ValueTask CheckBeforeProposingAsync(TxnRequest request, CallContext call)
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
        bool isLarge = _txns.NeedsResponseSizeCheck(request, _proposer.RequestBytesMax);
        if (!namesRevision && !isLarge)
            return;
        // The errors of the revision and size checks reveal stored data, so only authorized callers may see them.
        if (_guard.IsOn && !await IsAdmittedAsync(request, call).ConfigureAwait(false))
            return;
        if (namesRevision)
            _txns.Check(request);
        if (isLarge)
            _txns.CheckResponseSize(request);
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
    private async ValueTask<bool> IsAdmittedAsync(TxnRequest request, CallContext call)
    {
        try
        {
            await _guard.AdmitAsync(request, call).ConfigureAwait(false);
            return true;
        }
        catch (EtcdException refusal) when (refusal.Message == EtcdError.PermissionDenied.Message)
        {
            return false;
        }
    }

    private bool IsLarge(RangeRequest request, long keys)
    {
        if (request.CountOnly || request.SortTarget == RangeRequest.Types.SortTarget.Value)
            return false;
        if (request.RangeEnd.IsEmpty)
            return _hasLargeValues && !request.KeysOnly && _store.IsLargeNow(request.Key.Span);
        return request.Limit is <= 0 or > PairsInMessageMax && (request.Revision > 0 || keys > PairsInMessageMax);
    }

    /// <summary>
    /// Returns the number of keys that a response may cover, or 1 for single-key and count-only requests.
    /// </summary>
    private long KeysNow(RangeRequest request) => request.RangeEnd.IsEmpty || request.CountOnly ? 1 : _store.CountNow(request);

    /// <summary>
    /// Reads without authorization. Returns null unless authentication is disabled both before and after the read.
    /// </summary>
    private RangeResponse? TryReadUnguarded(RangeRequest request)
    {
        if (_guard.IsOn)
            return null;
        RangeResponse response = ReadRange(request);
        return _guard.CanSkipAuthorization ? response : null;
    }

    private static void NoteConfirmed(RangeRequest request, CallContext call)
    {
        if (!request.Serializable)
            call.ReadConfirmed();
    }

    private async ValueTask<RangeResponse> ReadAdmittedAsync(RangeRequest request, CallContext call)
    {
        for (int turn = 1; ; turn++)
        {
            AuthorizationResult admission = await _guard.AdmitAsync(request, call).ConfigureAwait(false);
            RangeResponse response = ReadRange(request);
            if (_guard.Holds(admission, turn, call))
                return response;
        }
    }

    private async ValueTask<PinnedRange> OpenAdmittedAsync(RangeRequest request, CallContext call)
    {
        for (int turn = 1; ; turn++)
        {
            AuthorizationResult admission = await _guard.AdmitAsync(request, call).ConfigureAwait(false);
            PinnedRange range = _store.OpenRange(request);
            bool holds = false;
            try
            {
                holds = _guard.Holds(admission, turn, call);
            }
            finally
            {
                if (!holds)
                    range.Dispose();
            }
            if (holds)
                return range;
        }
    }

    private async ValueTask<IEncodedResponse> EncodeAdmittedAsync(RangeRequest request, CallContext call)
    {
        PinnedRange range = await OpenAdmittedAsync(request, call).ConfigureAwait(false);
        var answer = new EncodedRangeResponse(range, _headers.Header(range.CurrentRevision), _time);
        try
        {
            for (int slice = 1; answer.MeasureNext(); slice++)
            {
                if (slice % SlicesPerTurn != 0)
                    continue;
                call.Cancellation.ThrowIfCancellationRequested();
                await Task.Yield();
            }
            answer.Measured();
            return answer;
        }
        catch
        {
            answer.Dispose();
            throw;
        }
    }

    private RangeResponse ReadRange(RangeRequest request)
    {
        RangeResponse response = _store.Range(request);
        _headers.Complete(response.Header);
        return response;
    }
}
