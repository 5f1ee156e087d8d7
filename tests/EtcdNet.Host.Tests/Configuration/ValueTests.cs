using EtcdNet.Configuration;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Configuration;

public sealed class ValueTests
{
    [Theory]
    [InlineData("0", 0)]
    [InlineData("5s", 5_000)]
    [InlineData("1h30m", 5_400_000)]
    [InlineData("100ms", 100)]
    [InlineData("1.5s", 1_500)]
    [InlineData("-2ms", -2)]
    [InlineData("2h0m0s", 7_200_000)]
    [InlineData("3000us", 3)]
    public void Durations_are_read_as_go_does(string text, long milliseconds)
    {
        Assert.True(GoValue.TryParseDuration(text, out var value));
        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), value);
    }

    [Theory]
    [InlineData("")]
    [InlineData("5")]
    [InlineData("s")]
    [InlineData("1d")]
    [InlineData("1.2.3s")]
    [InlineData("1 s")]
    [InlineData("9999999h")]
    public void Other_durations_are_refused(string text) => Assert.False(GoValue.TryParseDuration(text, out _));

    [Fact]
    public void Durations_read_back_what_was_written()
    {
        var seed = TestSeed.Next();
        var random = new Random(seed);
        for (var i = 0; i < 10_000; i++)
        {
            var value = new TimeSpan((long)(Math.Pow(10, random.NextDouble() * 16) * (random.Next(2) == 0 ? -1 : 1)));
            Assert.True(GoValue.TryParseDuration(GoValue.FormatDuration(value), out var back) && back == value,
                $"seed {seed}: {value.Ticks} ticks → {GoValue.FormatDuration(value)}");
        }
    }

    [Theory]
    [InlineData("100ms", "100ms")]
    [InlineData("60s", "1m0s")]
    [InlineData("2h", "2h0m0s")]
    [InlineData("1500ms", "1.5s")]
    public void Durations_are_written_as_go_does(string text, string expected)
    {
        Assert.True(GoValue.TryParseDuration(text, out var value));
        Assert.Equal(expected, GoValue.FormatDuration(value));
    }

    [Theory]
    [InlineData("0x10", 16)]
    [InlineData("0b11", 3)]
    [InlineData("010", 8)]
    [InlineData("1_000", 1000)]
    [InlineData("-5", -5)]
    [InlineData("0", 0)]
    public void Numbers_are_read_as_go_does(string text, long expected)
    {
        Assert.True(GoValue.TryParseInteger(text, out var value));
        Assert.Equal(expected, value);
    }

    [Theory]
    [InlineData("")]
    [InlineData("-")]
    [InlineData("abc")]
    [InlineData("1e3")]
    [InlineData("08")]
    [InlineData("99999999999999999999999999999999999999999")]
    public void Other_numbers_are_refused(string text) => Assert.False(GoValue.TryParseInteger(text, out _));
}
