namespace EtcdNet.Operations.Backups;

/// <summary>A delay that starts at 10 seconds and doubles each time it is used.</summary>
internal sealed class Backoff
{
    /// <summary>The usual upper limit of the delay.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan s_initial = TimeSpan.FromSeconds(10);

    /// <summary>The current delay.</summary>
    public TimeSpan Delay { get; private set; } = s_initial;

    /// <summary>The shorter of two durations.</summary>
    public static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;

    /// <summary>Returns the current delay and doubles the next one. Neither exceeds the limit.</summary>
    public TimeSpan Next(TimeSpan limit)
    {
        TimeSpan current = Min(Delay, limit);
        Delay = Min(current * 2, limit);
        return current;
    }

    /// <summary>Returns to the initial delay.</summary>
    public void Reset() => Delay = s_initial;
}
