using System.Runtime.InteropServices;

namespace EtcdNet.Platform;

/// <summary>Records the first stop request, and tells a repeated signal from a later Ctrl+C. Thread-safe.</summary>
/// <param name="time">The clock.</param>
internal sealed class StopRequest(TimeProvider time)
{
    /// <summary>
    /// For this long, a SIGINT counts as a copy of the first request. Wrappers such as <c>timeout</c> signal both their
    /// child and its process group.
    /// </summary>
    public static readonly TimeSpan EchoTime = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private PosixSignal? _first;
    private long _firstAt;

    /// <summary>The first signal; null if there has been none.</summary>
    public PosixSignal? First
    {
        get
        {
            lock (_lock)
                return _first;
        }
    }

    /// <summary>Records a signal. Returns true if it is a later Ctrl+C, which asks to skip the shutdown.</summary>
    public bool Add(PosixSignal signal)
    {
        lock (_lock)
        {
            if (_first is not null)
                return signal == PosixSignal.SIGINT && time.GetElapsedTime(_firstAt) >= EchoTime;
            (_first, _firstAt) = (signal, time.GetTimestamp());
            return false;
        }
    }
}
