using System.Threading.Channels;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Model.Replicas;

/// <summary>
/// The client side of a Watch call, without a transport. It receives the same bytes as a real transport.
/// </summary>
internal sealed class WatchCall : IRequestStream<WatchRequest>, IResponseStream<WatchResponse>, IRawResponseStream, IDisposable
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);
    private readonly Channel<WatchRequest> _requests = Channel.CreateUnbounded<WatchRequest>();
    private readonly Queue<WatchResponse> _received = new();
    private readonly CancellationTokenSource _leave = new();
    private readonly Task _ended;
    private WatchResponse _begun = new();
    private long _missing;

    internal WatchCall(WatchService service) =>
        _ended = service.WatchAsync(this, this, new CallContext { Cancellation = _leave.Token });

    /// <inheritdoc/>
    public async ValueTask<WatchRequest?> ReadAsync(CancellationToken cancellation) => await _requests.Reader.ReadAsync(cancellation);

    /// <inheritdoc/>
    public ValueTask WriteAsync(WatchResponse message, CancellationToken cancellation)
    {
        lock (_received)
        {
            _received.Enqueue(message);
            Monitor.Pulse(_received);
        }
        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public ValueTask WriteRawAsync(ReadOnlyMemory<byte> head, ReadOnlyMemory<byte> body, CancellationToken cancellation)
    {
        var message = WatchResponse.Parser.ParseFrom(head.Span);
        message.MergeFrom(Google.Protobuf.ByteString.CopyFrom(body.Span).CreateCodedInput());
        return WriteAsync(message, cancellation);
    }

    /// <inheritdoc/>
    public ValueTask BeginRawAsync(ReadOnlyMemory<byte> head, long bodySize, CancellationToken cancellation)
    {
        (_begun, _missing) = (WatchResponse.Parser.ParseFrom(head.Span), bodySize);
        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public ValueTask WritePartAsync(ReadOnlyMemory<byte> part, CancellationToken cancellation)
    {
        _begun.MergeFrom(Google.Protobuf.ByteString.CopyFrom(part.Span).CreateCodedInput());
        _missing -= part.Length;
        return _missing == 0 ? WriteAsync(_begun, cancellation) : ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public ValueTask FlushAsync(CancellationToken cancellation) => ValueTask.CompletedTask;

    /// <summary>Cancels the call and waits for the server to finish it.</summary>
    public void Dispose()
    {
        _leave.Cancel();
        ((IAsyncResult)_ended).AsyncWaitHandle.WaitOne(_limit);
        _leave.Dispose();
    }

    internal void Send(WatchRequest request) => _requests.Writer.TryWrite(request);

    /// <summary>Waits for the next response. Returns null after one minute.</summary>
    internal WatchResponse? Take()
    {
        long end = Environment.TickCount64 + (long)_limit.TotalMilliseconds;
        lock (_received)
        {
            while (_received.Count == 0)
            {
                long left = end - Environment.TickCount64;
                if (left <= 0)
                    return null;
                Monitor.Wait(_received, (int)left);
            }
            return _received.Dequeue();
        }
    }
}
