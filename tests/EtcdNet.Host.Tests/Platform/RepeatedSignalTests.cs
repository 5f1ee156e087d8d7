using System.Runtime.InteropServices;
using EtcdNet.Operations.Migration;
using EtcdNet.Platform;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Platform;

public sealed class RepeatedSignalTests
{
    [Theory]
    [InlineData(PosixSignal.SIGTERM, PosixSignal.SIGTERM, 0, false)]
    [InlineData(PosixSignal.SIGTERM, PosixSignal.SIGTERM, 60_000, false)]
    [InlineData(PosixSignal.SIGINT, PosixSignal.SIGTERM, 60_000, false)]
    [InlineData(PosixSignal.SIGINT, PosixSignal.SIGINT, 0, false)]
    [InlineData(PosixSignal.SIGINT, PosixSignal.SIGINT, 999, false)]
    [InlineData(PosixSignal.SIGINT, PosixSignal.SIGINT, 1000, true)]
    [InlineData(PosixSignal.SIGTERM, PosixSignal.SIGINT, 1000, true)]
    public void Only_a_later_interrupt_aborts(PosixSignal first, PosixSignal second, int milliseconds, bool aborts)
    {
        var time = new ManualTimeProvider();
        var request = new StopRequest(time);
        time.Advance(TimeSpan.FromHours(1));
        Assert.False(request.Add(first));
        time.Advance(TimeSpan.FromMilliseconds(milliseconds));
        Assert.Equal(aborts, request.Add(second));
        Assert.Equal(first, request.First);
    }

    [Fact]
    public void Rapid_interrupts_do_not_postpone_the_abort()
    {
        var time = new ManualTimeProvider();
        var request = new StopRequest(time);
        Assert.Equal([false, false, true], Enumerable.Range(0, 3).Select(_ =>
        {
            time.Advance(StopRequest.EchoTime / 2);
            return request.Add(PosixSignal.SIGINT);
        }).ToArray());
    }

    /// <summary>Disposal takes the same path as a signal, whose handler ends the process when it returns.</summary>
    [Fact]
    public async Task A_second_cleanup_does_not_return_before_the_first()
    {
        TimeSpan limit = TimeSpan.FromSeconds(60);
        using ManualResetEventSlim entered = new(), release = new();
        int calls = 0;
        var cleanup = new ExitCleanup(() =>
        {
            if (Interlocked.Increment(ref calls) > 1)
                throw new DirectoryNotFoundException();
            entered.Set();
            release.Wait(limit);
        });
        Thread first = new(cleanup.Dispose), second = new(cleanup.Dispose);
        first.Start();
        Assert.True(entered.Wait(limit));
        second.Start();
        await Deadline.UntilAsync(
            () => Task.FromResult(!second.IsAlive || second.ThreadState.HasFlag(ThreadState.WaitSleepJoin)), limit);
        (bool, int) meanwhile = (second.IsAlive, Volatile.Read(ref calls));
        release.Set();
        Assert.True(first.Join(limit) && second.Join(limit));
        Assert.Equal((true, 1), meanwhile);
    }
}
