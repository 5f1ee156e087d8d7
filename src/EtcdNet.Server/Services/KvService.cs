using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Auth;
using EtcdNet.Server.Consensus;
using EtcdNet.StateMachine.Alarms;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Txn;
using Google.Protobuf;

namespace EtcdNet.Server.Services;

/// <summary>
/// etcdserverpb.KV. Checks come first, in etcd's order and words; writes go through the log; reads are made
/// linearizable by <see cref="IReadIndexGate"/> unless the client asked for the local state.
/// </summary>
public sealed class KvService
{
    // A write that was proposed cannot be taken back, and the proposer ends its wait at the client's deadline or its own limit; not
    // listening to the client saves a token and a registration per request.
    private static readonly CancellationToken NotCancelled = CancellationToken.None;

    // Few pairs are cheaper as messages, and bounded: a pair is no larger than a request.
    private const int PairsInMessageMax = 32;

    // Larger ones are sent out of memory that is used again: the garbage collector goes through the whole heap for a few of them.
    private const int ValueInMessageMax = 64 << 10;

    // About a millisecond.
    private const int KeysAtOnceMax = 1000;

    // Half a megabyte, then others get their turn on the thread.
    private const int SlicesPerTurn = 16;

    private readonly MvccStore _store;
    private readonly TxnApplier _txns;
    private readonly AlarmStore _alarms;
    private readonly Proposer _proposer;
    private readonly IReadIndexGate _reads;
    private readonly AuthGuard _guard;
    private readonly HeaderSource _headers;
    private readonly QuotaGuard _quota;
    private readonly CompactionWaits _compactions;
    private readonly int _txnOpsMax;
    private readonly TimeProvider _time;
    // Most stores have none, and need not look.
    private volatile bool _hasLargeValues;

    /// <param name="machine">What is read.</param>
    /// <param name="proposer">Where writes go.</param>
    /// <param name="reads">Makes reads linearizable.</param>
    /// <param name="guard">Knows who may.</param>
    /// <param name="headers">Fills in who answered.</param>
    /// <param name="quota">Refuses writes before the store is full.</param>
    /// <param name="compactions">Tells when a compaction has given its space back.</param>
    /// <param name="txnOpsMax">Most compares, and most operations of a branch (<c>--max-txn-ops</c>).</param>
    /// <param name="time">Clock of the limits of long reads.</param>
    internal KvService(
        StateMachine.StateMachine machine, Proposer proposer, IReadIndexGate reads, AuthGuard guard, HeaderSource headers, QuotaGuard quota,
        CompactionWaits compactions, int txnOpsMax, TimeProvider time)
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

    /// <summary>Reads one key or a range.</summary>
    /// <exception cref="EtcdException">
    /// EmptyKey, InvalidSortOption, Compacted, FutureRev; no leader or time-out when linearizable; the caller may not.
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
            // Whoever handed the call over, the reader of its connection for one, must not wait for it.
            if (KeysNow(range) > KeysAtOnceMax)
                await Task.Yield();
            return await ReadAdmittedAsync(range, context).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// As <see cref="RangeAsync"/>, for transports that can send an answer while it is made: a range of many keys comes as
    /// <see cref="IEncodedAnswer"/> and never is in memory, anything else as a message. Ranges that are sorted by value are messages.
    /// </summary>
    /// <exception cref="EtcdException">As <see cref="RangeAsync"/>.</exception>
    public ValueTask<(RangeResponse? Message, IEncodedAnswer? Encoded)> AnswerRangeAsync(RangeRequest request, CallContext call)
    {
        RequestChecks.Check(request);
        ValueTask confirmed = request.Serializable ? ValueTask.CompletedTask : _reads.WaitAsync(call);
        long keys = KeysNow(request);
        if (!confirmed.IsCompletedSuccessfully || keys > KeysAtOnceMax || IsLarge(request, keys) || TryReadUnguarded(request) is not { } response)
            return AfterConfirmation(confirmed, request, call);
        if (!_hasLargeValues && response.Kvs is [{ Value.Length: > ValueInMessageMax }])
            _hasLargeValues = true;
        return new((response, null));

        async ValueTask<(RangeResponse?, IEncodedAnswer?)> AfterConfirmation(ValueTask wait, RangeRequest range, CallContext context)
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

    /// <summary>A range in as many messages as it takes (etcd 3.7), all read at one revision.</summary>
    /// <exception cref="EtcdException">As <see cref="RangeAsync"/>; Unimplemented for sort orders and revision filters.</exception>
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
    /// <exception cref="EtcdException">EmptyKey, ValueProvided, LeaseProvided, KeyNotFound, LeaseNotFound, NoSpace and those of every write.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<PutResponse> PutAsync(PutRequest request, CallContext call)
    {
        RequestChecks.Check(request);
        await _quota.CheckPutAsync(request, call).ConfigureAwait(false);
        var response = (PutResponse)await _guard
            .ProposeAsync(_proposer, new InternalRaftRequest { Put = request }, call, NotCancelled)
            .ConfigureAwait(false);
        _headers.Complete(response.Header);
        return response;
    }

    /// <summary>Deletes one key or a range.</summary>
    /// <exception cref="EtcdException">EmptyKey, ResourceExhausted for too many previous pairs, and those of every write.</exception>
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

    /// <summary>Compares, then one of two lists of operations, all in one revision.</summary>
    /// <exception cref="EtcdException">
    /// TooManyOps, DuplicateKey, EmptyKey, KeyNotFound, …: surface section 1.3; ResourceExhausted for an answer that takes too much memory.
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
            // It may go over any number of keys, and nobody who handed it over shall wait for that.
            await Task.Yield();
            Admission admission;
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
            response = (TxnResponse)await _guard
                .ProposeAsync(_proposer, new InternalRaftRequest { Txn = request }, call, NotCancelled).ConfigureAwait(false);
        }
        _headers.Complete(response.Header);
        return response;
    }

    /// <summary>Forgets the history before a revision.</summary>
    /// <exception cref="EtcdException">Compacted, FutureRev and those of every write.</exception>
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

    /// <summary>
    /// Refuses before the proposal what cannot be refused well after it: an answer that is too large for this member could only be regretted, and
    /// a revision that is not there is no reason for members of etcd up to 3.6 not to write.
    /// </summary>
    private async ValueTask CheckBeforeProposingAsync(TxnRequest request, CallContext call)
    {
        // Alarms come first, and refuse it everywhere.
        bool isRefused = _alarms.HasCorrupt || (_alarms.HasNoSpace && RequestChecks.HasPut(request));
        bool namesRevision = !isRefused && RequestChecks.NamesRevision(request), isLarge = _txns.NeedsAnswerCheck(request, _proposer.RequestBytesMax);
        if (!namesRevision && !isLarge)
            return;
        if (namesRevision)
            await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
        // What there is concerns only those who may read it.
        if (_guard.IsOn && !await IsAdmittedAsync(request, call).ConfigureAwait(false))
            return;
        if (namesRevision)
            _txns.Check(request);
        if (isLarge)
            _txns.CheckAnswer(request);
    }

    /// <summary>A refusal is no verdict on a write: this member may not have heard yet of rights that the caller was just given.</summary>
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

    /// <summary>Over how many keys an answer goes, as far as that can be many.</summary>
    private long KeysNow(RangeRequest request) => request.RangeEnd.IsEmpty || request.CountOnly ? 1 : _store.CountNow(request);

    /// <summary>The short way while authentication is off, before and after the read; else null.</summary>
    private RangeResponse? TryReadUnguarded(RangeRequest request)
    {
        if (_guard.IsOn)
            return null;
        RangeResponse response = ReadRange(request);
        return _guard.NobodyNeedsRights ? response : null;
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
            Admission admission = await _guard.AdmitAsync(request, call).ConfigureAwait(false);
            RangeResponse response = ReadRange(request);
            if (_guard.Holds(admission, turn, call))
                return response;
        }
    }

    private async ValueTask<PinnedRange> OpenAdmittedAsync(RangeRequest request, CallContext call)
    {
        for (int turn = 1; ; turn++)
        {
            Admission admission = await _guard.AdmitAsync(request, call).ConfigureAwait(false);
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

    private async ValueTask<IEncodedAnswer> EncodeAdmittedAsync(RangeRequest request, CallContext call)
    {
        PinnedRange range = await OpenAdmittedAsync(request, call).ConfigureAwait(false);
        var answer = new RangeAnswer(range, _headers.Header(range.CurrentRevision), _time);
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
