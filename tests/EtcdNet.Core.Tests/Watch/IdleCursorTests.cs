using EtcdNet.Core.Auth;
using EtcdNet.Core.Watch;
using EtcdNet.Memory;

namespace EtcdNet.Core.Tests.Watch;

/// <summary>A catch-up that loses its cursor scans its range again, so it must not lose it for each chunk.</summary>
public sealed class IdleCursorTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(30 << 20)]
    public async Task Catch_ups_that_take_turns_keep_their_cursors(long wantedBytes)
    {
        const int Jobs = 40, Chunks = 50;
        var options = new WatchOptions { CatchUpEventsMax = 1 };
        var store = new FakeStore { CursorBytesWanted = wantedBytes, FillsCursors = true };
        using var world = new WatchWorld(options, store: store);
        for (int i = 0; i < Chunks; i++)
            store.Put("k", "v");
        SharedHistoryCache past = world.Hub.Dispatcher.Past;
        var response = new HistoryResponse(new StreamMemory(world.Budget.Internal, countsSessions: false), options);
        CatchUpJob[] jobs = [.. Enumerable.Range(0, Jobs).Select(
            i => new CatchUpJob(new WatchRange("k"u8.ToArray(), new[] { (byte)('l' + i) }), next: 2, past, response))];

        for (int turn = 0; turn < Jobs * Chunks; turn++)
        {
            CatchUpJob job = jobs[turn % Jobs];
            HistoryChunk? chunk = await past.GetAsync(job, new MemoryReservation(world.Budget.Internal), default);
            Assert.Equal(job.Next++, chunk!.To);
            chunk.Release();
        }

        Assert.InRange(store.Opened, Jobs, 4 * Jobs);
        Array.ForEach(jobs, static job => job.Dispose());
    }
}
