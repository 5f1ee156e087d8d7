using EtcdNet.Peer.Transport;
using EtcdNet.Runtime;

namespace EtcdNet.Peer.Endpoints;

/// <summary>
/// Provides blocking reads of a request or response body, and fails if the sender stalls. It owns the body.
/// </summary>
internal sealed class BlockingReadStream(Stream body, PeerTransportOptions options, CancellationToken aborted)
    : SequentialStream(FileAccess.Read)
{
    /// <summary>
    /// How long a read waits for data. It equals the sender's stall timeout and is longer than any disk sync.
    /// </summary>
    private static readonly TimeSpan StallLimit = TimeSpan.FromSeconds(60);

    private readonly IdleWatchdog _watch = new(options, aborted);

    public override int Read(byte[] buffer, int offset, int count)
    {
        _watch.Expect(StallLimit);
        try
        {
            return body.ReadAsync(buffer.AsMemory(offset, count), _watch.Token).AsTask().GetAwaiter().GetResult();
        }
        catch (OperationCanceledException)
        {
            throw new IOException(
                aborted.IsCancellationRequested ? "the sender closed the connection" : "the sender has stalled");
        }
        finally
        {
            _watch.Expect(Timeout.InfiniteTimeSpan);
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _watch.Dispose();
            body.Dispose();
        }
        base.Dispose(disposing);
    }
}
