using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Usage;
using EtcdNet.Testing;

namespace EtcdNet.StateMachine.Tests.Usage;

/// <summary>Compares the accumulator with a model that keeps all keys.</summary>
public sealed class UsageAccumulatorTests(ITestOutputHelper output)
{
    [Fact]
    public void Random_keys_give_the_same_groups_and_lists_as_the_model()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 60; round++)
        {
            // The first round has more groups than a response lists.
            (int count, int depth, int top) = round == 0
                ? (8000, 4, 100)
                : (random.Next(200), random.Next(1, 5), random.Next(1, 20));
            string prefix = round % 2 == 0 ? "" : "p/q";
            Sample[] keys = [.. Enumerable.Range(0, count)
                .Select(_ => prefix + new string(random.GetItems<char>("abcde.//", random.Next(1, 14))))
                .Distinct().Order(StringComparer.Ordinal)
                .Select(key => new Sample(key, random.Next(4) * 10, random.Next(3) * 7, random.Next(1, 9)))];
            var request = new UsageRequest { Prefix = Machine.Bytes(prefix), Depth = depth, Top = top };
            var usage = new UsageAccumulator(request);
            foreach (Sample key in keys)
                usage.Add(Machine.Bytes(key.Key).Memory, key.Live, key.History, key.Writes);
            UsageResponse actual = usage.Finish(7);
            Assert.Equal(Model(keys, prefix, depth, top), actual);
            Assert.Equal(round == 0, actual.Other is not null);
        }
    }

    [Fact]
    public void Long_names_are_truncated_but_their_groups_stay_separate()
    {
        var usage = new UsageAccumulator(new UsageRequest());
        string name = new('x', 1 << 20);
        usage.Add(Machine.Bytes(name + "a/k").Memory, 5, 0, 1);
        usage.Add(Machine.Bytes(name + "b/k").Memory, 6, 0, 1);
        UsageResponse response = usage.Finish(3);
        Assert.Equal("6 5", string.Join(' ', response.Groups.Select(static group => group.LiveBytes)));
        Assert.All(response.Groups, static group => Assert.True(group.IsTruncated));
        Assert.All(response.Largest, static key => Assert.True(key.IsTruncated));
        Assert.InRange(response.CalculateSize(), 6 * UsageAccumulator.NameBytesMax, 7 * UsageAccumulator.NameBytesMax);
    }

    private static UsageResponse Model(Sample[] all, string prefix, int depth, int top)
    {
        IGrouping<string, Sample>[] groups = [.. all.Where(static key => key.Live + key.History > 0)
            .GroupBy(key => prefix + string.Concat(
                key.Key[prefix.Length..].Split('/').SkipLast(1).Take(depth).Select(static part => part + "/")))
            .OrderByDescending(static group => group.Sum(static key => key.Live + key.History))
            .ThenBy(static group => group.Key, StringComparer.Ordinal)];
        Sample[] rest = [.. groups.Skip(UsageAccumulator.GroupsMax).SelectMany(static group => group)];
        Sample[] live = [.. all.Where(static key => key.Live > 0)];
        return new UsageResponse
        {
            Revision = 7,
            Total = Sum(prefix, all),
            Other = rest.Length > 0 ? Sum("", rest) : null,
            Groups = { groups.Take(UsageAccumulator.GroupsMax).Select(static group => Sum(group.Key, [.. group])) },
            Largest = { live.OrderByDescending(static key => key.Live).Take(top).Select(Describe) },
            MostWritten = { live.OrderByDescending(static key => key.Writes).Take(top).Select(Describe) },
        };
    }

    private static UsageGroup Sum(string prefix, Sample[] keys) => new()
    {
        Prefix = Machine.Bytes(prefix),
        Keys = keys.Count(static key => key.Live > 0),
        LiveBytes = keys.Sum(static key => key.Live),
        HistoryBytes = keys.Sum(static key => key.History),
    };

    private static KeyUsage Describe(Sample key) =>
        new() { Key = Machine.Bytes(key.Key), Bytes = key.Live, Writes = key.Writes };

    private sealed record Sample(string Key, long Live, long History, long Writes);
}
