using EtcdNet.Core.Watch;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Core.Tests.Watch;

/// <summary>Tests that a client with gRPC's default receive limit can catch up.</summary>
public sealed class ResponseSizeTests
{
    private const int ReceiveLimit = 4 << 20;
    private const int Revisions = 24;
    private static readonly string s_value = new('v', 100_000);

    [Theory]
    [InlineData("past", true)]
    [InlineData("past", false)]
    [InlineData("slow", true)]
    [InlineData("fragments", true)]
    [InlineData("previous", true)]
    [InlineData("slow previous", true)]
    public async Task Responses_fit_the_limit_and_end_with_a_complete_revision(string watcher, bool raw)
    {
        using var world = new WatchWorld(new WatchOptions { FragmentBytes = 10 << 20, QueuedResponsesMax = 2 });
        bool isSlow = watcher.StartsWith("slow", StringComparison.Ordinal);
        bool wantsPrevious = watcher.EndsWith("previous", StringComparison.Ordinal);
        long first = world.Store.Commit(Changes(s_value)) + 1;
        WatchCall call = world.Open(raw);
        if (!isSlow)
            Write();
        await call.CreateAsync("k", "l", request =>
            (request.StartRevision, request.PrevKv, request.Fragment) = (first, wantsPrevious, watcher == "fragments"));
        if (isSlow)
        {
            call.Responses.CloseWindow();
            Write();
            call.Responses.OpenWindow();
        }

        var seen = new List<long>();
        while (seen.Count < 3 * Revisions)
        {
            WatchResponse response = await call.NextAsync();
            Assert.InRange(response.CalculateSize(), 1, ReceiveLimit);
            Assert.Equal((0, false), (response.Events.Count % 3, response.Fragment));
            Assert.All(response.Events, one => Assert.Equal(wantsPrevious, one.PrevKv is not null));
            seen.AddRange(response.Events.Select(static one => one.Kv.ModRevision));
        }
        Assert.Equal(Enumerable.Range(0, 3 * Revisions).Select(i => first + (i / 3)), seen);

        // With prev_kv, the events alone would fit.
        void Write()
        {
            for (int i = 0; i < Revisions; i++)
                world.Store.Commit(Changes(wantsPrevious ? s_value[..50_000] : s_value));
        }
    }

    [Theory]
    [InlineData(null)]
    [InlineData(2 << 20)]
    [InlineData(6 << 20)]
    public void Only_a_single_revision_exceeds_the_limit_and_only_a_fragment_splits_one(int? fragmentBytes)
    {
        (var random, var plan) = (new Random(1), new MessagePlan(fragmentBytes));
        var events = new List<(long Revision, int Bytes)>();
        for (long revision = 1; revision < 1000; revision += random.Next(2))
        {
            events.Add((revision, random.Next(1, 1 << random.Next(16, 23))));
            plan.Add(revision, events[^1].Bytes);
        }

        int end = 0;
        foreach ((int count, long bytes, bool isFragment) in plan.Messages)
        {
            List<(long Revision, int Bytes)> own = events[end..(end += count)];
            Assert.Equal(own.Sum(static one => (long)one.Bytes), bytes);
            Assert.True(bytes < ReceiveLimit - 100 || own[0].Revision == own[^1].Revision);
            Assert.True(isFragment || end == events.Count || events[end].Revision > own[^1].Revision);
            Assert.True(fragmentBytes is null ? !isFragment : count == 1 || bytes < fragmentBytes);
        }
        Assert.Equal((events.Count, false), (end, plan.Messages[^1].IsFragment));
    }

    private static Change[] Changes(string value) => [new("k1", value), new("k2", value), new("k3", value)];
}
