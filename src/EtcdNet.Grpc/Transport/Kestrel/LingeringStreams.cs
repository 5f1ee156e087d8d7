using EtcdNet.Memory;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>
/// Counts the streams that Kestrel has reset as buffers of their connection. Kestrel keeps each for five seconds, to
/// discard the frames that are still in flight, so a flood of rejected uploads holds memory although no call is open.
/// </summary>
internal sealed class LingeringStreams(MemoryAccount account)
{
    // The resets of each of the last seconds.
    private readonly int[] _resets = new int[6];
    private volatile int _current;

    public void Add()
    {
        account.AddBuffered(BufferSizes.EndedStreamBytes);
        Interlocked.Increment(ref _resets[_current]);
    }

    /// <summary>Releases the oldest streams. Call it at Kestrel's heartbeat, once per second.</summary>
    public void Expire()
    {
        int oldest = (_current + 1) % _resets.Length;
        account.AddBuffered(-(long)BufferSizes.EndedStreamBytes * Interlocked.Exchange(ref _resets[oldest], 0));
        _current = oldest;
    }
}
