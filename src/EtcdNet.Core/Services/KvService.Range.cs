using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Txn;

namespace EtcdNet.Core.Services;

// Range and RangeStream. A read is authorized before it reserves memory, and again if permissions change meanwhile.
public sealed partial class KvService
{
    // While measuring a large response, yield the thread after this many MeasureNext calls (about half a megabyte).
    private const int SlicesPerTurn = 16;

    // Until a range is measured, a read reserves the largest record that a client can write.
    private long RecordBytesMax => ResponseMemory.OfRecord(_proposer.RequestBytesMax);

    /// <summary>Reads one key or a range into a message.</summary>
    /// <exception cref="EtcdException">
    /// EmptyKey, InvalidSortOption, Compacted, FutureRev or an authorization error. A linearizable read can also time
    /// out or find no leader.
    /// </exception>
    public async ValueTask<RangeResponse> RangeAsync(RangeRequest request, CallContext call) =>
        (await ReadAsync(request, call, canEncode: false).ConfigureAwait(false)).Message!;

    /// <summary>
    /// Like <see cref="RangeAsync"/>, for transports that can send a response while it is encoded. A large range is
    /// returned as an <see cref="IEncodedResponse"/>. Small ranges and ranges sorted by value are returned as messages.
    /// </summary>
    /// <exception cref="EtcdException">As <see cref="RangeAsync"/>.</exception>
    public ValueTask<(RangeResponse? Message, IEncodedResponse? Encoded)> RespondToRangeAsync(
        RangeRequest request, CallContext call) => ReadAsync(request, call, canEncode: !IsSortedByValue(request));

    /// <summary>Streams a range in several messages, all read at one revision (etcd 3.7).</summary>
    /// <exception cref="EtcdException">
    /// As <see cref="RangeAsync"/>; Unimplemented for sort orders and revision filters.
    /// </exception>
    public async Task RangeStreamAsync(
        RangeRequest request, IResponseStream<RangeStreamResponse> responses, CallContext call)
    {
        RequestChecks.Check(request);
        RangeStreamer.Check(request);
        if (!request.Serializable)
            await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
        bool isLoaded = request.CountOnly || IsSortedByValue(request);
        long cost = CostOf(request, canEncode: !isLoaded);
        await _lanes.EnterAsync(cost, call);
        if (isLoaded)
        {
            RangeResponse response =
                await ReadAdmittedAsync(request, SizeIfSmall(request), cost, call).ConfigureAwait(false);
            call.Memory.IsPacedByClient = true;
            await RangeStreamer.SendLoadedAsync(response, responses, call.Cancellation).ConfigureAwait(false);
            return;
        }
        long reserved = RangeStreamer.BufferBytes + RecordBytesMax;
        using PinnedRange range = await OpenAdmittedAsync(request, reserved, cost, call).ConfigureAwait(false);
        await RangeStreamer.RunAsync(range, reserved, _headers, _time, _lanes, responses, call).ConfigureAwait(false);
    }

    // A range that is sorted by value is built in memory.
    private static bool IsSortedByValue(RangeRequest request) =>
        request.SortTarget == RangeRequest.Types.SortTarget.Value;

    private int? SizeIfSmall(RangeRequest request) => RangeSizes.OfSmall(request, _store.View);

    private long CostOf(RangeRequest request, bool canEncode) =>
        canEncode ? ReadCosts.OfOpening(request, _store.View) : ReadCosts.Of(request, _store.View);

    private ValueTask<(RangeResponse? Message, IEncodedResponse? Encoded)> ReadAsync(
        RangeRequest request, CallContext call, bool canEncode)
    {
        RequestChecks.Check(request);
        ValueTask confirmed = request.Serializable ? ValueTask.CompletedTask : _reads.WaitAsync(call.Cancellation);
        return confirmed.IsCompletedSuccessfully && !_guard.IsOn && CostOf(request, canEncode) <= LongWork.ShortItemsMax
            && TryReadUnguarded(request, SizeIfSmall(request)) is { } response
                ? new((response, null))
                : ReadConfirmedAsync(confirmed, request, call, canEncode);
    }

    private async ValueTask<(RangeResponse?, IEncodedResponse?)> ReadConfirmedAsync(
        ValueTask confirmed, RangeRequest request, CallContext call, bool canEncode)
    {
        await confirmed.ConfigureAwait(false);
        if (!request.Serializable)
            call.ReadConfirmed();
        long cost = CostOf(request, canEncode);
        if (cost > LongWork.ShortItemsMax)
            await _lanes.EnterAsync(cost, call);
        int? size = SizeIfSmall(request);
        if (size is null && canEncode)
            return (null, await EncodeAdmittedAsync(request, cost, call).ConfigureAwait(false));
        return (
            TryReadUnguarded(request, size) ?? await ReadAdmittedAsync(request, size, cost, call).ConfigureAwait(false),
            null);
    }

    /// <summary>
    /// Reads without authorization and without a reservation. Returns null unless the response is small enough for
    /// that, the calling thread may read it, and authentication is disabled both before and after the read.
    /// </summary>
    private RangeResponse? TryReadUnguarded(RangeRequest request, int? size)
    {
        if (_guard.IsOn || size is not <= ResponseMemory.FreeBytes || (size > 0 && _lanes.For(1) is not null))
            return null;
        RangeResponse response = ReadRange(request);
        return _guard.CanSkipAuthorization ? response : null;
    }

    private ValueTask<RangeResponse> ReadAdmittedAsync(RangeRequest request, int? size, long cost, CallContext call) =>
        _guard.ReadAsync(request, call, (this, request, size, cost, call), static async (state, _, _) =>
        {
            (KvService kv, RangeRequest request, int? size, long cost, CallContext call) = state;
            long bytes = size ?? await kv.EstimateAsync(Wrap(new RequestOp { RequestRange = request }), cost, call)
                .ConfigureAwait(false);
            await ResponseMemory.ReserveMessageAsync(call, bytes).ConfigureAwait(false);
            // A missing key needs no disk.
            if (size != 0 || cost > 1)
                await kv._lanes.EnterAsync(cost + (bytes / LongWork.BytesPerItem), call);
            return kv.ReadRange(request);
        });

    private ValueTask<PinnedRange> OpenAdmittedAsync(
        RangeRequest request, long bufferBytes, long cost, CallContext call) =>
        _guard.ReadAsync(request, call, (this, request, bufferBytes, cost, call), static async (state, _, attempt) =>
        {
            (KvService kv, RangeRequest request, long bufferBytes, long cost, CallContext call) = state;
            await kv._lanes.EnterAsync(cost, call);
            if (attempt == 1)
            {
                long bytes = bufferBytes + RangeSizes.OfOrdering(request, kv._store.View);
                await ResponseMemory.ReserveAsync(call, bytes).ConfigureAwait(false);
                await kv._lanes.EnterAsync(cost, call);
            }
            return kv._store.OpenRange(request);
        });

    private async ValueTask<IEncodedResponse> EncodeAdmittedAsync(RangeRequest request, long cost, CallContext call)
    {
        long reserved = EncodedRangeResponse.BytesToMeasure(RecordBytesMax);
        PinnedRange range = await OpenAdmittedAsync(request, reserved, cost, call).ConfigureAwait(false);
        var answer = new EncodedRangeResponse(range, _headers.Header(range.CurrentRevision), _time, _lanes);
        try
        {
            await _lanes.EnterAsync(range.NextStepCost, call);
            for (int slice = 1; answer.MeasureNext(call.Memory); slice++)
            {
                await (slice % SlicesPerTurn == 0 && range.NextStepCost == 1 && !range.IsAtEnd
                    ? _lanes.Medium.YieldAsync(call.Cancellation)
                    : _lanes.EnterAsync(range.NextStepCost, call));
            }
            answer.Measured(call.Memory, reserved);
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
        using ReadLanes.Reading reading = _lanes.Begin();
        RangeResponse response = _store.Range(request);
        _headers.Complete(response.Header);
        return response;
    }
}
