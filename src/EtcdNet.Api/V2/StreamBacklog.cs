using EtcdNet.Api.Http;
using EtcdNet.Memory;

namespace EtcdNet.Api.V2;

/// <summary>Counts the events that queue up for a stream while it is busy with an earlier event. Thread-safe.</summary>
internal sealed class StreamBacklog(MemoryAccount account) : IDisposable
{
    // A burst of small events must not end a stream just because other work waits for memory.
    private const int FreeBytes = 16 << 10;

    private readonly Lock _lock = new();
    private readonly MemoryReservation _memory = new(account);
    private bool _isBusy;

    /// <summary>Returns whether the stream may have this many bytes of unread events.</summary>
    public bool TryHold(long bytes)
    {
        lock (_lock)
        {
            long growth = bytes - FreeBytes - _memory.Bytes;
            if (_isBusy && growth > 0 && !_memory.TryReserveSpare(growth))
                return false;
            _memory.SetPaced(true);
            return true;
        }
    }

    public void SetBusy(bool isBusy)
    {
        lock (_lock)
        {
            _isBusy = isBusy;
            if (!isBusy)
                _memory.Resize(0);
        }
    }

    public void Dispose() => SetBusy(false);
}
