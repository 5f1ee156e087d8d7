namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// When a response ends before its request, the server sends RST_STREAM with NO_ERROR (RFC 9113, section 8.1). This
/// class defers that reset if the request body has not started yet, because such a request usually ends with its next
/// frame and then needs no reset. Kestrel's periodic heartbeat callback writes any resets that remain. Thread-safe.
/// </summary>
internal sealed class DeferredResets(FrameWriter output)
{
    private const int CountMax = 16;

    private readonly Lock _gate = new();
    private readonly List<int> _streams = [];
    private bool _isStopped;

    /// <summary>Defers the reset of a stream. Returns false if it has to be sent now.</summary>
    public bool TryAdd(ReceiveState state)
    {
        lock (_gate)
        {
            if (_isStopped || _streams.Count == CountMax)
                return false;
            _streams.Add(state.Id);
            state.MayOweReset = true;
            return true;
        }
    }

    /// <summary>
    /// Resolves a deferred reset when the client sends another frame on the stream. Writes the reset unless the client
    /// has closed the stream or the server has already reset it. Returns whether it was written.
    /// </summary>
    public bool Settle(ReceiveState state)
    {
        if (!state.MayOweReset)
            return false;
        lock (_gate)
        {
            if (!_streams.Remove(state.Id) || state.IsClosedByClient || state.IsResetByServer)
                return false;
        }
        output.WriteReset(state.Id, Http2Error.None);
        return true;
    }

    /// <summary>
    /// Writes all deferred resets and stops deferring, because Kestrel's heartbeat, which would write them later, does
    /// not run during a shutdown.
    /// </summary>
    public void Stop()
    {
        lock (_gate)
            _isStopped = true;
        WriteAll();
    }

    /// <summary>Writes all deferred resets. Returns whether there were any.</summary>
    public bool WriteAll()
    {
        lock (_gate)
        {
            foreach (int stream in _streams)
                output.WriteReset(stream, Http2Error.None);
            bool hasWritten = _streams.Count > 0;
            _streams.Clear();
            return hasWritten;
        }
    }
}
