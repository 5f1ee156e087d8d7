using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using EtcdNet.Memory;
using EtcdNet.Runtime;
using EtcdNet.Transport.Connections;
using EtcdNet.Transport.Dispatch;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Transport;

// Admits a call, its request and its response to the memory budget.
public sealed partial class GrpcCall
{
    // Requests up to this size are part of a call's fixed cost.
    private const int FreeRequestBytes = 2 << 10;

    // A client that only announces a large request holds nothing until it has sent this much.
    private const int UnreservedBytesMax = 8 << 10;

    // A request exists as received bytes, as a parsed message and as the work that it causes, such as a log entry.
    private const int RequestCopies = 3;

    private MemoryReservation? _memory;
    private long _sessionBytes;

    /// <summary>The call's data in the memory budget, which is released when the call ends.</summary>
    public MemoryReservation Memory
    {
        get
        {
            if (_memory is null && Interlocked.CompareExchange(ref _memory, new(Account), null) is null
                && _http is null)
                _memory!.Dispose();
            return _memory!;
        }
    }

    /// <summary>The account of the call's connection.</summary>
    public MemoryAccount Account => Connection?.Account ?? MemoryBudget.Unlimited.Internal;

    internal WorkLanes Lanes => _host.Options.Lanes;

    /// <summary>Whether the memory budget has rejected the call.</summary>
    public bool IsOverBudget { get; private set; }

    /// <summary>The encoded size of <see cref="Answer"/>.</summary>
    internal int AnswerSize { get; set; }

    /// <summary>Whether only the prefix of <see cref="Answer"/> was written.</summary>
    internal bool IsAnswerPending { get; set; }

    /// <summary>Counts the call as a session. Returns false if it was rejected instead.</summary>
    internal bool TryAdmit()
    {
        int bytes = BufferSizes.CallBytes;
        if (Method.IsEssential ? Account.TryAddEssentialSession(bytes) : Account.TryAddSession(bytes))
        {
            _sessionBytes = bytes;
            if (_lifetime is LoopbackFeatures { Reserved: { Bytes: > 0 } reserved })
                reserved.MoveTo(Memory);
            return true;
        }
        _rejection = OverBudget();
        StatusFields.Reject(Http.Response, _rejection.Value);
        return false;
    }

    /// <summary>
    /// Waits until the client has closed the request stream of a call that has a single request message. Otherwise
    /// Grpc.AspNetCore would decompress and parse the message as soon as it arrives and then hold the result, which can
    /// be far larger, for as long as the stream stays open.
    /// </summary>
    /// <returns>False if the call was rejected instead.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    internal async ValueTask<bool> AwaitRequestAsync()
    {
        try
        {
            PipeReader body = Http.Request.BodyReader;
            for (long received = 0; _rejection is null;)
            {
                if (!body.TryRead(out ReadResult read))
                    read = await body.ReadAsync(Cancellation).ConfigureAwait(false);
                _memory?.AddReceived(read.Buffer.Length - received);
                received = read.Buffer.Length;
                if (!read.IsCompleted)
                    _rejection = RequestError.OfIncomplete(read.Buffer, _host.Options.MaxReceiveMessageSize);
                try
                {
                    // Advancing the reader lets the client send more, so the reservation comes first.
                    if (_memory is null && _rejection is null && PrefixToReserve(read) is { } prefix)
                        await ReserveRequestAsync(prefix).ConfigureAwait(false);
                }
                finally
                {
                    body.AdvanceTo(read.Buffer.Start, read.Buffer.End);
                }
                if (!read.IsCompleted)
                    continue;
                _memory?.IsPacedByClient = false;
                return true;
            }
        }
        catch (Exception error) when (
            error is IOException or InvalidOperationException or OperationCanceledException or MemoryBudgetException)
        {
            _rejection = EndedFromOutside(error) ?? new Status(StatusCode.Cancelled, GrpcErrorMessages.Canceled);
        }
        StatusFields.Reject(Http.Response, _rejection.Value);
        return false;
    }

    /// <summary>
    /// Fits the reservation to a parsed request, which may have been compressed. A call that can wait indefinitely
    /// keeps its request as a session instead, so that it does not block the data of others.
    /// </summary>
    internal void FitToRequest(IMessage request)
    {
        if (_memory is null && !Method.MayWait)
            return;
        _memory?.ArrivingBytes = 0;
        long bytes = RequestCopies * (long)request.CalculateSize();
        _memory?.Release(Math.Max(0, _memory.Bytes - (Method.MayWait ? 0 : bytes)));
        if (!Method.MayWait || bytes <= FreeRequestBytes)
            return;
        if (!Account.TryAddSession(bytes))
            throw new MemoryBudgetException();
        _sessionBytes += bytes;
    }

    /// <summary>Sends the bytes of a large unary response, after Grpc.AspNetCore has written its prefix.</summary>
    internal async Task SendPendingAnswerAsync()
    {
        try
        {
            await LargeResponse.SendAsync(this, (IMessage)Answer!, AnswerSize, Http.Response.BodyWriter)
                .ConfigureAwait(false);
        }
        catch (Exception error)
        {
            _context!.Status = Failed(error);
            StatusFields.WriteHeaders(Http.Response, _context.Status);
        }
    }

    /// <summary>Returns the prefix of a request that needs a reservation now, or null.</summary>
    private MessagePrefix? PrefixToReserve(in ReadResult read)
    {
        ReadOnlySequence<byte> received = read.Buffer;
        // The caller of a loopback call has made the reservation.
        return (read.IsCompleted || received.Length > UnreservedBytesMax)
            && MessagePrefix.Read(received) is { } prefix && (prefix.Length > FreeRequestBytes || prefix.Flag != 0)
            && prefix.Length <= _host.Options.MaxReceiveMessageSize && _lifetime is not LoopbackFeatures
                ? prefix
                : null;
    }

    private async ValueTask ReserveRequestAsync(MessagePrefix prefix)
    {
        const long DeflateRatioMax = 1032;
        long size = prefix.Flag == 0
            ? prefix.Length
            : Math.Min(prefix.Length * DeflateRatioMax, _host.Options.MaxReceiveMessageSize);
        if (!Memory.TryReserve(RequestCopies * size))
        {
            Memory.UnreadBytes = Math.Min(prefix.Length, _host.Buffers.StreamWindow);
            await Memory.ReserveAsync(RequestCopies * size, Cancellation).ConfigureAwait(false);
            Memory.UnreadBytes = 0;
        }
        Memory.IsPacedByClient = true;
        Memory.ArrivingBytes = prefix.Length;
    }

    private Status OverBudget()
    {
        IsOverBudget = true;
        return _host.Options.OverBudgetStatus(this);
    }

    private void ReleaseMemory()
    {
        if (_sessionBytes > 0 && Method.IsEssential)
            Account.RemoveEssentialSession(_sessionBytes);
        else
            Account.RemoveSession(_sessionBytes);
        _memory?.Dispose();
    }
}
