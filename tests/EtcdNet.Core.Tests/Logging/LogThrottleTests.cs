using EtcdNet.Core.Logging;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Logging;

public sealed class LogThrottleTests
{
    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData(0)]
    [InlineData(-1)]
    [InlineData(1)]
    public void A_lasting_flood_gets_one_line_per_window_and_hides_no_other_cause(int hoursPerSecond)
    {
        var throttle = new LogThrottle(_time);
        int lines = 0;
        for (int second = 0; second < 60; second++)
        {
            lines += Enumerable.Range(0, 100).Count(index => throttle.TryAdmit("put", out _));
            _time.Advance(TimeSpan.FromSeconds(1));
            _time.DateOffset += TimeSpan.FromHours(hoursPerSecond);
            if (second == 35)
                Assert.True(throttle.TryAdmit("range", out _));
        }
        Assert.Equal(LogThrottle.DefaultLines + 5, lines);
    }

    [Fact]
    public void Lone_lines_are_all_written()
    {
        var throttle = new LogThrottle(_time);
        for (int line = 0; line < 100; line++, _time.Advance(LogThrottle.DefaultWindow))
            Assert.Equal((true, 0), (throttle.TryAdmit("put", out long omitted), omitted));
    }

    [Fact]
    public void Every_line_is_written_or_reported_once_and_no_period_exceeds_the_limit()
    {
        var random = new Random(1);
        long reported = 0;
        var throttle = new LogThrottle(_time, linesMax: 5) { Summary = omitted => reported += omitted };
        var written = new List<long>();
        for (int line = 0; line < 20_000; line++)
        {
            if (throttle.TryAdmit(random.Next(4) == 0 ? null : $"{random.Next(8)}", out long omitted))
                written.Add(_time.GetTimestamp());
            reported += omitted;
            _time.Advance(TimeSpan.FromMilliseconds(random.Next(200) == 0 ? random.Next(40_000) : random.Next(100)));
        }
        _time.Advance(2 * LogThrottle.DefaultWindow);

        Assert.Equal(20_000, written.Count + reported);
        Assert.Equal(0, _time.ActiveTimers);
        // A period of one window overlaps at most two windows.
        Assert.All(written.Zip(written.Skip(10)), pair =>
            Assert.True(_time.GetElapsedTime(pair.First, pair.Second) >= LogThrottle.DefaultWindow));
    }
}
