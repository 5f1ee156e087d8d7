using System.Diagnostics;
using EtcdNet.Core.Compaction;

namespace EtcdNet.Core.Tests.Compaction;

/// <summary>Tests that housekeeping pauses only while there are writes.</summary>
public sealed class MaintenanceThrottleTests
{
    private readonly MaintenanceThrottle _pace = new();

    [Fact]
    public void A_slice_ends_and_rests_while_there_are_writes()
    {
        Assert.Equal(TimeSpan.Zero, _pace.Rest);
        WorkASlice();
        long ended = Stopwatch.GetTimestamp();
        _pace.End(yields: true);
        // The rest takes three slices, and is over if this thread has paused for that long.
        Assert.True(_pace.Rest > TimeSpan.Zero || Stopwatch.GetElapsedTime(ended).TotalMilliseconds >= 1.5);
        Assert.True(SpinWait.SpinUntil(() => _pace.Rest == TimeSpan.Zero, TimeSpan.FromSeconds(30)));
    }

    [Fact]
    public void Without_writes_the_next_slice_may_begin_at_once()
    {
        WorkASlice();
        _pace.End(yields: false);
        Assert.Equal(TimeSpan.Zero, _pace.Rest);
    }

    private void WorkASlice()
    {
        _pace.Begin();
        Assert.True(SpinWait.SpinUntil(() => !_pace.HasTime, TimeSpan.FromSeconds(30)));
    }
}
