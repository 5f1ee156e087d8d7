using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Txn;

namespace EtcdNet.Core.Services;

// Range and RangeStream. A read is authorized before it reserves memory, and again if permissions change meanwhile.
public sealed partial class KvService
{
    // Reads of more keys move to the thread pool. Reading this many takes about a millisecond.
    private const int KeysAtOnceMax = 1000;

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
        if (request.CountOnly || IsSortedByValue(request))
        {
            RangeResponse response = await ReadAdmittedAsync(request, SizeIfSmall(request), call).ConfigureAwait(false);
            call.Memory.IsPacedByClient = true;
            await RangeStreamer.SendLoadedAsync(response, responses, call.Cancellation).ConfigureAwait(false);
            return;
        }
        long reserved = RangeStreamer.BufferBytes + RecordBytesMax;
        using PinnedRange range = await OpenAdmittedAsync(request, reserved, call).ConfigureAwait(false);
        await RangeStreamer.RunAsync(range, reserved, _headers, _time, responses, call).ConfigureAwait(false);
    }

    // Sorting by value needs all values in memory.
    private static bool IsSortedByValue(RangeRequest request) =>
        request.SortTarget == RangeRequest.Types.SortTarget.Value;

    private int? SizeIfSmall(RangeRequest request) => RangeSizes.OfSmall(request, _store.View);

    private bool HasManyKeys(RangeRequest request) =>
        !request.RangeEnd.IsEmpty && !request.CountOnly && _store.CountNow(request) > KeysAtOnceMax;

    private ValueTask<(RangeResponse? Message, IEncodedResponse? Encoded)> ReadAsync(
        RangeRequest request, CallContext call, bool canEncode)
    {
        RequestChecks.Check(request);
        ValueTask confirmed = request.Serializable ? ValueTask.CompletedTask : _reads.WaitAsync(call);
        return confirmed.IsCompletedSuccessfully && !_guard.IsOn && !HasManyKeys(request)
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
        // Do not run a long read on the calling thread, which may be the connection's reader.
        if (HasManyKeys(request))
            await Task.Yield();
        int? size = SizeIfSmall(request);
        if (size is null && canEncode)
            return (null, await EncodeAdmittedAsync(request, call).ConfigureAwait(false));
        return (
            TryReadUnguarded(request, size) ?? await ReadAdmittedAsync(request, size, call).ConfigureAwait(false),
            null);
    }

    /// <summary>
    /// Reads without authorization and without a reservation. Returns null unless the response is small enough for
    /// that, and authentication is disabled both before and after the read.
    /// </summary>
    private RangeResponse? TryReadUnguarded(RangeRequest request, int? size)
    {
        if (_guard.IsOn || size is not <= ResponseMemory.FreeBytes)
            return null;
        RangeResponse response = ReadRange(request);
        return _guard.CanSkipAuthorization ? response : null;
    }

    private ValueTask<RangeResponse> ReadAdmittedAsync(RangeRequest request, int? size, CallContext call) =>
        _guard.ReadAsync(request, call, (this, request, size, call), static async (state, _, _) =>
        {
            (KvService kv, RangeRequest request, int? size, CallContext call) = state;
            long bytes = size
                ?? await kv.EstimateAsync(Wrap(new RequestOp { RequestRange = request }), call).ConfigureAwait(false);
            await ResponseMemory.ReserveMessageAsync(call, bytes).ConfigureAwait(false);
            return kv.ReadRange(request);
        });

    private ValueTask<PinnedRange> OpenAdmittedAsync(RangeRequest request, long bufferBytes, CallContext call) =>
        _guard.ReadAsync(request, call, (_store, request, bufferBytes, call), static async (state, _, attempt) =>
        {
            (MvccStore store, RangeRequest request, long bufferBytes, CallContext call) = state;
            if (attempt == 1)
            {
                long bytes = bufferBytes + RangeSizes.OfOrdering(request, store.View);
                await ResponseMemory.ReserveAsync(call, bytes).ConfigureAwait(false);
            }
            return store.OpenRange(request);
        });

    private async ValueTask<IEncodedResponse> EncodeAdmittedAsync(RangeRequest request, CallContext call)
    {
        long reserved = EncodedRangeResponse.BytesToMeasure(RecordBytesMax);
        PinnedRange range = await OpenAdmittedAsync(request, reserved, call).ConfigureAwait(false);
        var answer = new EncodedRangeResponse(range, _headers.Header(range.CurrentRevision), _time);
        try
        {
            for (int slice = 1; answer.MeasureNext(call.Memory); slice++)
            {
                if (slice % SlicesPerTurn != 0)
                    continue;
                call.Cancellation.ThrowIfCancellationRequested();
                await Task.Yield();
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
        RangeResponse response = _store.Range(request);
        _headers.Complete(response.Header);
        return response;
    }
}
