using EtcdNet.Runtime;

namespace EtcdNet.Core.V2;

/// <summary>Converts times to the representation of the v2 store.</summary>
public static class V2Time
{
    /// <summary>Returns the nanoseconds since the Unix epoch.</summary>
    public static long UnixNanoseconds(this DateTimeOffset time) =>
        WallClock.Between(DateTimeOffset.UnixEpoch, time).Ticks * TimeSpan.NanosecondsPerTick;
}
