using System.Text.Json;
using EtcdNet.Peer.Wire;
using EtcdNet.StateMachine;
using EtcdNet.Testing;

namespace EtcdNet.Peer.Tests.Wire;

/// <summary>Tests the encoding of state summaries. A misread one could stop a correct member.</summary>
public sealed class SummariesJsonTests(ITestOutputHelper output)
{
    [Fact]
    public void Summaries_survive_a_round_trip()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int count = 0; count <= StateMachine.StateMachine.SummariesMax; count++)
        {
            StateSummary[] summaries = [.. Enumerable.Range(0, count).Select(_ => new StateSummary(
                Unsigned(), random.NextInt64(), random.NextInt64(), random.NextInt64(), random.NextInt64(), Unsigned(),
                random.Next(2) == 0, random.Next(2) == 0 ? null : Unsigned()))];
            ulong member = Unsigned();
            Assert.Equal(summaries, Read(Write(member, summaries), member));
        }

        ulong Unsigned() => (ulong)random.NextInt64(long.MinValue, long.MaxValue);
    }

    [Theory]
    [InlineData("\"version\":1", "\"version\":2")]
    [InlineData("\"member\":7", "\"member\":8")]
    [InlineData("\"keys\":4,", "")]
    [InlineData("\"keys\":4", "\"keys\":\"4\"")]
    [InlineData("\"index\":1", "\"index\":-1")]
    [InlineData("\"summaries\"", "\"other\"")]
    [InlineData("\"summaries\"", "\"summaries\":null,\"other\"")]
    [InlineData("[", "[null,")]
    public void An_unexpected_response_is_ignored(string old, string replacement)
    {
        string json = Write(7, [new StateSummary(1, 2, 3, 4, 5, 6, true, 7)]);
        Assert.Null(Read(json.Replace(old, replacement, StringComparison.Ordinal), 7));
    }

    [Fact]
    public void The_field_names_are_stable() => Assert.Equal(
        """{"version":1,"member":7,"summaries":[{"index":1,"revision":2,"compactRevision":3,"keys":4,"leases":5,"""
        + "\"authRevision\":6,\"authEnabled\":true,\"checksum\":7}]}",
        Write(7, [new StateSummary(1, 2, 3, 4, 5, 6, true, 7)]));

    private static string Write(ulong member, StateSummary[] summaries) =>
        JsonSerializer.Serialize(SummaryList.Of(member, summaries), PeerJson.Default.SummaryList);

    private static StateSummary[]? Read(string text, ulong member)
    {
        try
        {
            return JsonSerializer.Deserialize(text, PeerJson.Default.SummaryList)?.From(member);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
