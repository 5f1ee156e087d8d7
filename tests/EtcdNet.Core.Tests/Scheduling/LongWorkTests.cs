using EtcdNet.Runtime;

namespace EtcdNet.Core.Tests.Scheduling;

/// <summary>Tests the lanes for long work.</summary>
public sealed class LongWorkTests : StartsInPool
{
    private readonly WorkLanes _lanes = new();

    [Fact]
    public async Task Work_runs_outside_the_pool_on_few_threads_and_keeps_its_context()
    {
        var local = new AsyncLocal<int>();
        int running = 0;
        await Task.WhenAll(Enumerable.Range(0, 200).Select(number => Task.Run(async () =>
        {
            local.Value = number;
            for (int step = 0; step < 20; step++)
            {
                await _lanes.Medium.YieldAsync(CancellationToken.None);
                Assert.InRange(Interlocked.Increment(ref running), 1, LongWork.ThreadsMax);
                Assert.Equal((number, false), (local.Value, Thread.CurrentThread.IsThreadPoolThread));
                Interlocked.Decrement(ref running);
            }
        }))).WaitAsync(Deadline.Limit);
    }

    [Fact]
    public async Task Cancelled_work_leaves_a_full_lane_without_running()
    {
        using FullLane full = await FullLane.OfAsync(_lanes.Heavy);
        using var cancellation = new CancellationTokenSource();
        Task queued = EnterAsync();
        Assert.Equal(1, _lanes.Heavy.Waiting);
        await cancellation.CancelAsync();
        await Assert.ThrowsAsync<OperationCanceledException>(() => queued.WaitAsync(Deadline.Limit));
        await Assert.ThrowsAsync<OperationCanceledException>(() => EnterAsync().WaitAsync(Deadline.Limit));
        Assert.Equal(0, _lanes.Heavy.Waiting);

        async Task EnterAsync() => await _lanes.Heavy.EnterAsync(cancellation.Token);
    }

    [Fact]
    public async Task Endless_steps_let_new_work_run()
    {
        using var stop = new CancellationTokenSource(Deadline.Limit);
        Task[] loops = [.. Enumerable.Range(0, 2 * LongWork.ThreadsMax).Select(_ => StepAsync())];
        await Task.Run(async () => await _lanes.Medium.EnterAsync(stop.Token));
        Assert.DoesNotContain(loops, static loop => loop.IsCompleted);
        await stop.CancelAsync();
        await Task.WhenAll(loops);

        async Task StepAsync()
        {
            while (!stop.IsCancellationRequested)
                await _lanes.Medium.YieldAsync(CancellationToken.None);
        }
    }
}
