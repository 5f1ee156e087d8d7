using EtcdNet.Platform;

namespace EtcdNet.Host.Tests.Platform;

/// <summary>One test blocks the thread pool, so no other test may run at the same time.</summary>
[CollectionDefinition(nameof(ThreadPoolWatchdogTests), DisableParallelization = true)]
[Collection(nameof(ThreadPoolWatchdogTests))]
public sealed class ThreadPoolWatchdogTests
{
    [Fact]
    public void The_pool_grows_at_once_and_shrinks_when_the_last_load_is_old()
    {
        const int AfterDelay = ThreadPoolWatchdog.ChecksAfterDelay, AfterQueue = ThreadPoolWatchdog.ChecksAfterQueue;
        (PoolLoad load, PoolLoad size) = (PoolLoad.Light, PoolLoad.Light);
        var watchdog = new ThreadPoolWatchdog(() => load, next => size = next);
        PoolLoad SizeAfter(int checks, PoolLoad measured)
        {
            load = measured;
            for (int i = 0; i < checks; i++)
                watchdog.Check();
            return size;
        }

        foreach (PoolLoad afterwards in new[] { PoolLoad.Light, PoolLoad.Queued })
        {
            Assert.Equal(PoolLoad.Light, SizeAfter(2 * AfterDelay, PoolLoad.Light));
            Assert.Equal(PoolLoad.Queued, SizeAfter(1, PoolLoad.Queued));
            Assert.Equal(PoolLoad.Queued, SizeAfter(AfterQueue - 1, PoolLoad.Light));
            Assert.Equal(PoolLoad.Light, SizeAfter(1, PoolLoad.Light));
            for (int delay = 0; delay < 2; delay++)
            {
                Assert.Equal(PoolLoad.Delayed, SizeAfter(1, PoolLoad.Delayed));
                Assert.Equal(PoolLoad.Delayed, SizeAfter(AfterDelay - 1, afterwards));
            }

            Assert.Equal(afterwards, SizeAfter(1, afterwards));
        }
    }

    [Fact]
    public async Task A_process_gets_spare_threads_when_its_pool_is_blocked()
    {
        TimeSpan limit = TimeSpan.FromSeconds(30);
        int usual = MinThreads();
        ThreadPoolWatchdog.Start(TimeSpan.FromMilliseconds(10));
        int usualMax = MaxThreads();
        using var disk = new ManualResetEventSlim();
        Task[] reads = [.. Enumerable.Range(0, 10_000).Select(_ => Task.Factory.StartNew(
            disk.Wait, CancellationToken.None, TaskCreationOptions.PreferFairness, TaskScheduler.Default))];
        bool hadSpares = SpinWait.SpinUntil(() => MinThreads() == usual + ThreadPoolWatchdog.SpareThreads, limit);
        int delayedMax = MaxThreads();
        disk.Set();
        await Task.WhenAll(reads);

        Assert.True(hadSpares);
        Assert.True(SpinWait.SpinUntil(() => MinThreads() == Math.Max(usual, 2), limit));
        // Only a pool with a queue may grow. The limit also leaves room for the threads that were busy when it was set.
        Assert.InRange(usualMax, usual, 1000);
        Assert.True(delayedMax > 1000);
        Assert.True(SpinWait.SpinUntil(() => MaxThreads() <= 1000, limit));
    }

    private static int MaxThreads()
    {
        ThreadPool.GetMaxThreads(out int workers, out _);
        return workers;
    }

    private static int MinThreads()
    {
        ThreadPool.GetMinThreads(out int workers, out _);
        return workers;
    }
}
