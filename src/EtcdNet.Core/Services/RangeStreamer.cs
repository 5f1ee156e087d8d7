using System.Buffers;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;
using SortOrder = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortOrder;
using SortTarget = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortTarget;

namespace EtcdNet.Core.Services;

/// <summary>
/// Serves one KV/RangeStream call (etcd 3.7): sends a range at one revision in messages of bounded size. Only the last
/// message has the <c>header</c>, <c>count</c> and <c>more</c> fields. The state is pinned during the call, with the
/// same time limit as in <see cref="EncodedRangeResponse"/>.
/// </summary>
internal sealed class RangeStreamer
{
    /// <summary>The memory for a message, without its last record.</summary>
    public const int BufferBytes = 2 * BytesPerMessage;

    private const int PairsFirst = 10;
    private const int PairsMax = 1 << 20;
    private const int BytesPerMessage = 256 << 10;

    private readonly PinnedRange _range;
    private readonly ResponseHeader _header;
    private readonly IResponseStream<RangeStreamResponse> _responses;
    private readonly ArrayBufferWriter<byte> _head = new(64);

    private RangeStreamer(PinnedRange range, ResponseHeader header, IResponseStream<RangeStreamResponse> responses)
    {
        _range = range;
        _header = header;
        _responses = responses;
    }

    /// <summary>
    /// Rejects the range options that etcd does not support in RangeStream. A sort target without an order is allowed
    /// and sorts ascending.
    /// </summary>
    /// <exception cref="EtcdException">Unimplemented: an explicit sort order or a revision filter.</exception>
    public static void Check(RangeRequest request)
    {
        bool isNatural = request.SortOrder == SortOrder.None || (request.SortOrder == SortOrder.Ascend && request.SortTarget == SortTarget.Key);
        if (!isNatural)
            throw new EtcdException(GrpcStatus.Unimplemented, "RangeStream does not support custom sort orders");
        if ((request.MinModRevision | request.MaxModRevision | request.MinCreateRevision | request.MaxCreateRevision) != 0)
            throw new EtcdException(GrpcStatus.Unimplemented, "RangeStream does not support revision filters");
    }

    /// <summary>Sends a range that is already in memory, in the same form as <see cref="RunAsync"/>.</summary>
    public static async Task SendLoadedAsync(
        RangeResponse range, IResponseStream<RangeStreamResponse> responses, CancellationToken cancellation)
    {
        var part = new RangeResponse();
        int bytes = 0;
        foreach (KeyValue pair in range.Kvs)
        {
            if (bytes >= BytesPerMessage)
            {
                await WritePartAsync().ConfigureAwait(false);
                (part, bytes) = (new RangeResponse(), 0);
            }
            part.Kvs.Add(pair);
            bytes += pair.CalculateSize();
        }
        (part.Header, part.More, part.Count) = (range.Header, range.More, range.Count);
        await WritePartAsync().ConfigureAwait(false);

        ValueTask WritePartAsync() =>
            responses.WriteAsync(new RangeStreamResponse { RangeResponse = part }, cancellation);
    }

    /// <summary>Sends a range that is not <c>count_only</c>.</summary>
    /// <remarks>The caller has reserved <paramref name="reserved"/> bytes, which suffice for any message.</remarks>
    public static async Task RunAsync(
        PinnedRange range, long reserved, HeaderSource headers, TimeProvider time, ReadLanes lanes,
        IResponseStream<RangeStreamResponse> responses, CallContext call)
    {
        using ITimer pinTimer = time.CreateTimer(
            static state =>
                ((PinnedRange)state!).Unpin(), range, EncodedRangeResponse.PinLimit, Timeout.InfiniteTimeSpan);
        await new RangeStreamer(range, headers.Header(range.CurrentRevision), responses)
            .SendAllAsync(reserved, lanes, call).ConfigureAwait(false);
    }

    private async Task SendAllAsync(long reserved, ReadLanes lanes, CallContext call)
    {
        call.Memory.IsPacedByClient = true;
        for (int pairsMax = PairsFirst; ; pairsMax = Math.Min(pairsMax * 2, PairsMax))
        {
            await lanes.EnterAsync(_range.NextStepCost, call);
            using (var pairs = new PooledChunks())
            {
                using (lanes.Begin())
                    _range.ReadNext(pairs, pairsMax, BytesPerMessage);
                if (_range.IsAtEnd)
                    pairs.Write(new RangeResponse { More = _range.More, Count = _range.Count }.ToByteArray());
                call.Memory.Charge(pairs.Capacity - reserved);
                await SendAsync(pairs, call.Cancellation).ConfigureAwait(false);
                call.Memory.Release(pairs.Capacity);
            }
            if (_range.IsAtEnd)
                return;
            await lanes.YieldAsync(_range.NextStepCost, call);
            call.Memory.IsPacedByClient = true;
            // A rejection would restart a long list. Only a sorted range, which holds memory meanwhile, risks one.
            if (call.Memory.Bytes == 0)
                await call.Memory.WaitAsync(reserved, call.Cancellation).ConfigureAwait(false);
            else
                await ResponseMemory.ReserveAsync(call, reserved).ConfigureAwait(false);
        }
    }

    private async ValueTask SendAsync(PooledChunks pairs, CancellationToken cancellation)
    {
        byte[] first = _range.IsAtEnd ? new RangeResponse { Header = _header }.ToByteArray() : [];
        WriteHead(first, checked(first.Length + (int)pairs.Length));
        if (_responses is IRawResponseStream raw)
        {
            await raw.BeginRawAsync(_head.WrittenMemory, pairs.Length, cancellation).ConfigureAwait(false);
            foreach (ReadOnlyMemory<byte> chunk in pairs.Chunks)
                await raw.WritePartAsync(chunk, cancellation).ConfigureAwait(false);
            await raw.FlushAsync(cancellation).ConfigureAwait(false);
            return;
        }
        byte[] whole = [.. _head.WrittenSpan, .. pairs.Chunks.SelectMany(static chunk => chunk.ToArray())];
        await _responses.WriteAsync(RangeStreamResponse.Parser.ParseFrom(whole), cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Writes the tag and length of the message's only field, followed by the bytes that precede the pairs.
    /// </summary>
    private void WriteHead(ReadOnlySpan<byte> first, int size)
    {
        _head.ResetWrittenCount();
        _head.Advance(NestedField.WritePrefix(_head.GetSpan(NestedField.PrefixBytesMax), RangeStreamResponse.RangeResponseFieldNumber, size));
        _head.Write(first);
    }
}
