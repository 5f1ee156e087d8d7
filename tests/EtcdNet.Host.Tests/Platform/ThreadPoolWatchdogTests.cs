using EtcdNet.AspNetCore;
using EtcdNet.AspNetCore.Platform;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Platform;

/// <summary>One test blocks the thread pool, so no other test may run at the same time.</summary>
[CollectionDefinition(nameof(ThreadPoolWatchdogTests), DisableParallelization = true)]
[Collection(nameof(ThreadPoolWatchdogTests))]
public sealed class ThreadPoolWatchdogTests
{
    [Fact]
    public void Spare_threads_come_with_a_delay_and_stay_until_the_last_delay_is_old()
    {
        (bool isDelayed, int spare) = (false, 0);
        var watchdog = new ThreadPoolWatchdog(() => isDelayed, count => spare = count);
        int SpareAfter(int checks, bool areDelayed)
        {
            isDelayed = areDelayed;
            for (int i = 0; i < checks; i++)
                watchdog.Check();
            return spare;
        }

        for (int episode = 0; episode < 2; episode++)
        {
            Assert.Equal(0, SpareAfter(2 * ThreadPoolWatchdog.ChecksToHold, areDelayed: false));
            for (int delay = 0; delay < 2; delay++)
            {
                Assert.Equal(ThreadPoolWatchdog.SpareThreads, SpareAfter(1, areDelayed: true));
                Assert.Equal(
                    ThreadPoolWatchdog.SpareThreads,
                    SpareAfter(ThreadPoolWatchdog.ChecksToHold - 1, areDelayed: false));
            }

            Assert.Equal(0, SpareAfter(1, areDelayed: false));
        }
    }

    [Fact]
    public async Task A_process_with_Kestrel_gets_spare_threads_when_its_pool_is_blocked()
    {
        TimeSpan limit = TimeSpan.FromSeconds(30);
        int usual = MinThreads();
        ProcessTransport.Apply(Starter.Run("--heartbeat-interval=10").Options, long.MaxValue, Logger.None);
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
        // Only a delayed pool may grow. The limit also leaves room for the threads that were busy when it was set.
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
