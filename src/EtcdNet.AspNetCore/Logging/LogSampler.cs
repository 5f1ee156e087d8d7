namespace EtcdNet.AspNetCore.Logging;

/// <summary>
/// Selects the first 100 lines of each second and every 100th after that, as etcd's logger does. A pause makes all
/// calls in flight slow, and logging each of them would delay the next ones. Thread-safe.
/// </summary>
internal sealed class LogSampler(TimeProvider time)
{
    private const int Step = 100;

    private readonly Lock _gate = new();
    private long _began = time.GetTimestamp();
    private int _count;

    public bool ShouldLog()
    {
        lock (_gate)
        {
            if (time.GetElapsedTime(_began).TotalSeconds >= 1)
                (_began, _count) = (time.GetTimestamp(), 0);
            return ++_count <= Step || _count % Step == 0;
        }
    }
}
