using EtcdNet.Core.Compaction;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Compaction;

/// <summary>Tests that housekeeping works in short slices, and pauses only while there are writes.</summary>
public sealed class MaintenanceThrottleTests
{
    private readonly ManualTimeProvider _time = new();

    [Fact]
    public void A_slice_ends_after_half_a_millisecond()
    {
        var pace = new MaintenanceThrottle(_time);
        _time.Advance(TimeSpan.FromSeconds(1));
        pace.Begin();
        _time.Advance(TimeSpan.FromMicroseconds(499));
        Assert.True(pace.HasTime);
        _time.Advance(TimeSpan.FromMicroseconds(1));
        Assert.False(pace.HasTime);
    }

    [Theory]
    [InlineData(true, 500, 1500)]
    [InlineData(true, 4000, 12_000)]
    [InlineData(false, 500, 0)]
    public void It_rests_three_times_as_long_as_it_worked_if_there_are_writes(
        bool hasWrites, int workMicroseconds, int restMicroseconds)
    {
        var pace = new MaintenanceThrottle(_time);
        Assert.Equal(TimeSpan.Zero, pace.Rest);
        pace.Begin();
        _time.Advance(TimeSpan.FromMicroseconds(workMicroseconds));
        pace.End(yields: hasWrites);
        Assert.Equal(TimeSpan.FromMicroseconds(restMicroseconds), pace.Rest);
        _time.Advance(pace.Rest);
        Assert.Equal(TimeSpan.Zero, pace.Rest);
    }
}
