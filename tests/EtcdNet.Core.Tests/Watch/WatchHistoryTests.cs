using EtcdNet.Core.Watch;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;

namespace EtcdNet.Core.Tests.Watch;

/// <summary>Tests that streams that read history concurrently share their reads and block no other work.</summary>
public sealed class WatchHistoryTests
{
    private const int Past = 500;
    private const int Streams = 20;

    [Fact]
    public async Task Writes_and_live_watchers_go_on_while_every_read_of_the_history_hangs()
    {
        const int Writes = 300;
        using var world = new WatchWorld(new WatchOptions { RecentRevisionsMax = 1 });
        Fill(world);
        WatchCall live = world.Open();
        await live.CreateAsync("k", "l");
        using var reads = new ManualResetEventSlim();
        using var reached = new ManualResetEventSlim();
        world.Store.BeforeRead = () =>
        {
            reached.Set();
            reads.Wait();
        };
        // The readers block thread pool threads, as on a slow disk. The waiting streams must not block any.
        List<WatchCall> late = await OpenAsync(world);
        Assert.True(await Task.Run(() => reached.Wait(TimeSpan.FromSeconds(30))), "no read began");
        for (int i = 0; i < Writes; i++)
        {
            long revision = world.Store.Put("k", $"live {i}");
            Assert.Equal(revision, Assert.Single(await live.EventsAsync()).Kv.ModRevision);
        }
        Assert.Equal(Streams, world.Hub.SlowWatcherTotal);
        reads.Set();
        foreach (WatchCall call in late)
            await ExpectAllAsync(call, Past + Writes);
    }

    [Fact]
    public async Task Watchers_of_different_streams_with_the_same_past_read_it_once()
    {
        using var world = new WatchWorld(new WatchOptions { RecentRevisionsMax = 1 });
        Fill(world);
        using var reads = new ManualResetEventSlim();
        world.Store.BeforeRead = reads.Wait;
        List<WatchCall> calls = await OpenAsync(world);
        reads.Set();
        foreach (WatchCall call in calls)
            await ExpectAllAsync(call, Past);
        // One scan is enough, unless a stream starts after all others have finished.
        Assert.InRange(world.Store.Opened, 1, Streams / 2);
    }

    [Fact]
    public async Task What_one_stream_has_read_serves_those_that_begin_in_the_middle_of_it()
    {
        using var world = new WatchWorld(new WatchOptions { RecentRevisionsMax = 1, CatchUpEventsMax = 100 });
        Fill(world);
        WatchCall first = world.Open();
        first.Responses.CloseWindow();
        first.Send("k", "l", static request => request.StartRevision = 2);
        for (int start = 3; start < 60; start += 7)
        {
            WatchCall call = world.Open();
            await call.CreateAsync("k", "l", request => request.StartRevision = start);
            await ExpectAllAsync(call, Past, start);
        }
        first.Responses.OpenWindow();
        Assert.True((await first.NextAsync()).Created);
        await ExpectAllAsync(first, Past);
    }

    [Fact]
    public async Task Clients_that_do_not_read_do_not_keep_others_from_catching_up()
    {
        using var world = new WatchWorld(new WatchOptions { RecentRevisionsMax = 1 });
        Fill(world);
        List<WatchCall> stuck = await OpenAsync(world);
        foreach (WatchCall call in stuck)
            call.Responses.CloseWindow();
        WatchCall reading = world.Open();
        await reading.CreateAsync("k", "l", static request => request.StartRevision = 2);
        await ExpectAllAsync(reading, Past);
        foreach (WatchCall call in stuck)
            call.Responses.OpenWindow();
        foreach (WatchCall call in stuck)
            await ExpectAllAsync(call, Past);
    }

    [Theory]
    [InlineData(true, 1, 2500, "1000 1000 500")]
    [InlineData(false, 1, 2500, "1000 1000 500")]
    [InlineData(true, 3, 2000, "3000 3000")]
    [InlineData(true, 1, 1000, "1000")]
    public async Task A_response_has_a_thousand_revisions_of_the_past_whatever_their_size(bool raw, int eventsEach, int revisions, string responses)
    {
        using var world = new WatchWorld(new WatchOptions { RecentRevisionsMax = 100 });
        for (int i = 0; i < revisions; i++)
            world.Store.Commit([.. Enumerable.Range(0, eventsEach).Select(static j => new Change($"k{j}", new string('v', 500)))]);
        WatchCall call = world.Open(raw);
        await call.CreateAsync("k", "l", static request => request.StartRevision = 2);
        var counts = new List<int>();
        while (counts.Sum() < revisions * eventsEach)
        {
            WatchResponse response = await call.NextAsync();
            Assert.Equal((revisions + 1, false), (response.Header.Revision, response.Fragment));
            counts.Add(response.Events.Count);
        }
        Assert.Equal(responses, string.Join(' ', counts));
        await call.NothingMoreAsync();
    }

    [Fact]
    public async Task Streams_that_hold_too_much_together_send_what_they_have_in_whole_revisions()
    {
        var options = new WatchOptions { RecentRevisionsMax = 1, CatchUpBytesMax = 4000 };
        using var world = new WatchWorld(options, dataBytes: 640_000);
        for (int i = 0; i < Past; i++)
            world.Store.Commit(new("ka", new string('v', 300)), new("kb", $"{i}"));
        WatchCall call = world.Open();
        await call.CreateAsync("k", "l", static request => request.StartRevision = 2);
        int seen = 0;
        while (seen < 2 * Past)
        {
            List<Event> events = await call.EventsAsync();
            Assert.InRange(events.Sum(static one => one.Kv.Value.Length), 1, 50_000);
            Assert.Equal(0, events.Count % 2);
            Assert.All(events, one => Assert.Equal(2 + (seen++ / 2), one.Kv.ModRevision));
        }
        await call.NothingMoreAsync();
    }

    private static void Fill(WatchWorld world)
    {
        for (int i = 0; i < Past; i++)
            world.Store.Put("k", $"{i}");
    }

    private static async Task<List<WatchCall>> OpenAsync(WatchWorld world)
    {
        var calls = new List<WatchCall>();
        for (int i = 0; i < Streams; i++)
        {
            calls.Add(world.Open());
            await calls[i].CreateAsync("k", "l", static request => request.StartRevision = 2);
        }
        return calls;
    }

    /// <summary>
    /// Asserts that the call receives one event per revision, in order. The history begins at revision 2.
    /// </summary>
    private static async Task ExpectAllAsync(WatchCall call, int revisions, long start = 2)
    {
        for (long next = start; next < revisions + 2;)
        {
            foreach (Event one in await call.EventsAsync())
                Assert.Equal(next++, one.Kv.ModRevision);
        }
    }
}
