namespace EtcdNet.Core.Leases;

/// <summary>Timeouts of the lease service.</summary>
public sealed class LeaseServiceOptions
{
    /// <summary>How long a call waits for a leader: 5 s + 2 election timeouts. Default 7 s.</summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(7);

    /// <summary>
    /// The time after a leadership confirmation during which no other member can be elected. Default 1 s.
    /// </summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The polling interval while waiting for a leader. Default 50 ms.</summary>
    public TimeSpan LeaderPoll { get; init; } = TimeSpan.FromMilliseconds(50);
}
