using System.Globalization;
using EtcdNet.Host.Commands;
using EtcdNet.Hosting.Common;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Commands;

public sealed class RestoreTimeTests
{
    private static readonly DateTimeOffset s_now = new(2026, 12, 20, 3, 30, 0, TimeSpan.Zero);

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
    [InlineData("15m ago")]
    public void Common_forms_are_accepted(string text) =>
        Assert.Equal(s_now.AddMinutes(-15), RestoreTime.Parse(text, s_now));

    [Theory]
    [InlineData("2026-12-20T03:15:00", "has no time zone")]
    [InlineData("2026-12-20", "has no time zone")]
    [InlineData("2026-12-20 03:15 CET", "is not a time")]
    [InlineData("2026-12-20 03:15 +15:00", "is not a time")]
    [InlineData("2026-13-20T03:15:00Z", "is not a time")]
    [InlineData("", "is not a time")]
    public void Errors_name_the_cause(string text, string cause) => Assert.Contains(
        cause, Assert.Throws<ConfigurationException>(() => RestoreTime.Parse(text, s_now)).Message,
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
            Assert.True(time == RestoreTime.Parse(text, s_now), $"seed {seed}: {text}");
        }
    }
}
