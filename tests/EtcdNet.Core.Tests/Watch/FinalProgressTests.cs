using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Watch;

/// <summary>Tests the revisions that watchers get when the server ends their stream.</summary>
public sealed class FinalProgressTests : IDisposable
{
    private readonly WatchWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Only_a_watcher_with_an_older_revision_gets_the_current_one(bool raw)
    {
        WatchCall call = _world.Open(raw);
        long idle = (await call.CreateAsync("idle")).WatchId;
        await call.CreateAsync("busy");
        await call.CreateAsync("future", set: static request => request.StartRevision = 1000);
        long revision = _world.Store.Put("busy", "v");
        await call.EventsAsync();
        await call.CreateAsync("new");

        WatchResponse progress = Assert.Single(await StopAsync(call));

        Assert.Equal((idle, revision), (progress.WatchId, progress.Header.Revision));
        Assert.Equal((false, false, 0), (progress.Created, progress.Canceled, progress.Events.Count));
    }

    [Fact]
    public async Task A_watcher_is_never_told_of_a_revision_whose_events_it_lacks()
    {
        var random = new Random(TestSeed.Next());
        int notified = 0;
        for (int run = 0; run < 200; run++)
        {
            using var world = new WatchWorld();
            WatchCall call = world.Open();
            // Watcher 3 is idle. The others start in the past or at the current revision.
            List<long>[] missing = [[], [], [], []];
            for (int i = 0; i < 5; i++)
                Put();
            for (int id = 0; id < missing.Length; id++)
                call.Send($"k{id}", set: static request => request.StartRevision = 1);
            if (run % 2 == 0)
                await Deadline.UntilAsync(() => world.Hub is { WatcherTotal: 4, SlowWatcherTotal: 0 }, "the watchers");
            for (int puts = random.Next(20); puts > 0; puts--)
            {
                Put();
                if (random.Next(10) == 0)
                    call.Responses.CloseWindow();
                else
                    call.Responses.OpenWindow();
            }

            await world.Stopping.CancelAsync();
            call.Responses.OpenWindow();
            await Assert.ThrowsAsync<EtcdException>(() => call.Ended.WaitAsync(Deadline.Limit));

            while (call.Responses.TryNext(out WatchResponse? response))
            {
                List<long> revisions = missing[response!.WatchId];
                revisions.RemoveAll(revision => response.Events.Any(one => one.Kv.ModRevision == revision));
                if (response is { Created: false, Events.Count: 0 })
                {
                    Assert.DoesNotContain(revisions, revision => revision <= response.Header.Revision);
                    notified++;
                }
            }

            void Put()
            {
                int id = random.Next(3);
                missing[id].Add(world.Store.Put($"k{id}", "v"));
            }
        }
        Assert.True(notified >= 50, $"only {notified} watchers were notified");
    }

    [Fact]
    public async Task A_client_that_does_not_read_delays_the_end_only_briefly()
    {
        WatchCall call = _world.Open();
        await call.CreateAsync("idle");
        _world.Store.Put("other", "v");
        call.Responses.CloseWindow();

        await _world.Stopping.CancelAsync();

        await Deadline.UntilAsync(() => _world.Time.ActiveTimers == 1, "the limit");
        _world.Time.Advance(TimeSpan.FromSeconds(1));
        await Assert.ThrowsAsync<EtcdException>(() => call.Ended.WaitAsync(Deadline.Limit));
    }

    private async Task<List<WatchResponse>> StopAsync(WatchCall call)
    {
        await _world.Stopping.CancelAsync();
        await Assert.ThrowsAsync<EtcdException>(() => call.Ended.WaitAsync(Deadline.Limit));
        List<WatchResponse> responses = [];
        while (call.Responses.TryNext(out WatchResponse? response))
            responses.Add(response!);
        return responses;
    }
}
