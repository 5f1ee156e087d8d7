using EtcdNet.Runtime;
using Prometheus;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Lets a blocking writer write to the network in large chunks, with a rate limit and a timeout for a stalled receiver.
/// </summary>
internal sealed class PacedStream(Stream network, PeerTransportOptions options, IdleWatchdog watch, Counter.Child sent)
    : SequentialStream(FileAccess.Write)
{
    private const int ChunkBytes = 128 << 10;

    /// <summary>
    /// The stall timeout. It is long because the store and the receiver may both pause for a sync or a busy disk.
    /// </summary>
    private static readonly TimeSpan StallLimit = TimeSpan.FromSeconds(60);

    private readonly long _started = options.Time.GetTimestamp();
    private readonly byte[] _chunk = new byte[ChunkBytes];
    private int _filled;
    private long _written;

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (buffer.Length > 0)
        {
            var count = Math.Min(buffer.Length, ChunkBytes - _filled);
            buffer[..count].CopyTo(_chunk.AsSpan(_filled));
            _filled += count;
            buffer = buffer[count..];
            if (_filled == ChunkBytes)
                Flush();
        }
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Flush()
    {
        if (_filled == 0)
            return;
        SendAsync().GetAwaiter().GetResult();
        _filled = 0;
    }

    private async Task SendAsync()
    {
        await PaceAsync().ConfigureAwait(false);
        watch.Expect(StallLimit);
        await network.WriteAsync(_chunk.AsMemory(0, _filled), watch.Token).ConfigureAwait(false);
        await network.FlushAsync(watch.Token).ConfigureAwait(false);
        watch.Expect(StallLimit);
        _written += _filled;
        sent.Inc(_filled);
    }

    private async ValueTask PaceAsync()
    {
        if (options.SnapshotBytesPerSecond <= 0)
            return;
        var due = TimeSpan.FromSeconds((double)_written / options.SnapshotBytesPerSecond);
        var early = due - options.Time.GetElapsedTime(_started);
        if (early <= TimeSpan.Zero)
            return;
        watch.Expect(early + StallLimit);
        await Task.Delay(early, options.Time, watch.Token).ConfigureAwait(false);
    }
}
