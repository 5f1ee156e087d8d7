using System.Globalization;
using EtcdNet.Cli.Commands;
using EtcdNet.Configuration;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Commands;

public sealed class RestoreTimeTests
{
    private static readonly DateTimeOffset s_now = new(2026, 12, 20, 3, 30, 0, TimeSpan.Zero);

    // Six hours behind UTC, and five from April 1 to November 1.
    private static readonly TimeZoneInfo s_zone = TimeZoneInfo.CreateCustomTimeZone(
        "host", TimeSpan.FromHours(-6), "host", "CST", "CDT",
        [
            TimeZoneInfo.AdjustmentRule.CreateAdjustmentRule(
                DateTime.MinValue.Date, DateTime.MaxValue.Date, TimeSpan.FromHours(1),
                TimeZoneInfo.TransitionTime.CreateFixedDateRule(DateTime.MinValue.AddHours(2), 4, 1),
                TimeZoneInfo.TransitionTime.CreateFixedDateRule(DateTime.MinValue.AddHours(2), 11, 1)),
        ]);

    [Theory]
    [InlineData("2026-12-20T03:15:00Z")]
    [InlineData("2026-12-20t03:15:00.000000099z")]
    [InlineData("2026-12-20 04:15 +01:00")]
    [InlineData("2026-12-19T22:15:00-0500")]
    [InlineData("2026-12-20 05:15:00+02")]
    [InlineData("2026-12-20 3:15 UTC")]
    [InlineData("2026-12-20 03:15:00 +0000 UTC")]
    [InlineData("20261220T031500Z")]
    [InlineData("@1797736500")]
    [InlineData("1797736500.000000")]
    [InlineData("15m ago")]
    [InlineData("15 minutes ago")]
    [InlineData("14min 60s ago")]
    [InlineData("Sun Dec 20 03:15:00 UTC 2026")]
    [InlineData("Sun Dec 20 04:15:00 AM CET 2026")]
    [InlineData("Sun Dec 20 12:15:00 PM JST 2026")]
    [InlineData("Sun Dec 20 12:15:00 AM -03 2026")]
    [InlineData("Sat 19 Dec 2026 09:15:00 PM CST")]
    [InlineData("Sun 20 Dec 03:15:00 GMT 2026")]
    [InlineData("Sun, 20 Dec 2026 08:45:00 +0530")]
    [InlineData("2026-12-20T03:15:00,000000000+00:00")]
    [InlineData("2026-12-20 04:15:00 +0100 CET")]
    [InlineData("Sun 2026-12-20 03:15:00 UTC")]
    [InlineData("Dec 19 21:15:00")]
    [InlineData("Dec 19 21:15:00.000000")]
    public void Common_forms_are_accepted(string text) =>
        Assert.Equal(s_now.AddMinutes(-15), RestoreTime.Parse(text, s_now, s_zone));

    [Theory]
    [InlineData("1d ago", "2026-12-19T03:30:00Z")]
    [InlineData("an hour ago", "2026-12-20T02:30:00Z")]
    [InlineData("1 week, 2 days ago", "2026-12-11T03:30:00Z")]
    [InlineData("Tue Dec  1 03:15:00 UTC 2026", "2026-12-01T03:15:00Z")]
    [InlineData("Dec 31 12:00:00", "2025-12-31T18:00:00Z")]
    [InlineData("Jul 04 12:00:00", "2026-07-04T17:00:00Z")]
    [InlineData("Sat Jul  4 12:00:00 CDT 2026", "2026-07-04T17:00:00Z")]
    public void Other_days_are_found(string text, string expected) => Assert.Equal(
        DateTimeOffset.Parse(expected, CultureInfo.InvariantCulture), RestoreTime.Parse(text, s_now, s_zone));

    [Theory]
    [InlineData("2026-12-20T03:15:00", "has no time zone")]
    [InlineData("2026-12-20", "has no time zone")]
    [InlineData("Sun Dec 20 03:15:00 2026", "has no time zone")]
    [InlineData("Sun Dec 20 03:15:00 IST 2026", "unknown or ambiguous time zone")]
    [InlineData("2026-12-20 03:15 +15:00", "unknown or ambiguous time zone")]
    [InlineData("2026-12-20 03:15 +01:00 UTC", "unknown or ambiguous time zone")]
    [InlineData("Nov 01 01:30:00", "is ambiguous")]
    [InlineData("2026-12-20 03:15 UTC+1", "is not a time")]
    [InlineData("20261220", "is not a time")]
    [InlineData("1 month ago", "is not a time")]
    [InlineData("5 ago", "is not a time")]
    [InlineData("-5m ago", "is not a time")]
    [InlineData("99999999999 days ago", "is not a time")]
    [InlineData("2026-13-20T03:15:00Z", "is not a time")]
    [InlineData("", "is not a time")]
    public void Errors_name_the_cause(string text, string cause) => Assert.Contains(
        cause, Assert.Throws<ConfigurationException>(() => RestoreTime.Parse(text, s_now, s_zone)).Message,
        StringComparison.Ordinal);

    [Fact]
    public void Any_RFC_3339_time_is_parsed_exactly()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        for (int i = 0; i < 1000; i++)
        {
            DateTimeOffset time = s_now.AddTicks(random.NextInt64(10_000 * TimeSpan.TicksPerDay))
                .ToOffset(TimeSpan.FromMinutes(random.Next(-840, 841)));
            string text = time.ToString("o", CultureInfo.InvariantCulture);
            Assert.True(time == RestoreTime.Parse(text, s_now, s_zone), $"seed {seed}: {text}");
        }
    }
}
