using System.Diagnostics;
using System.IO.Pipelines;
using EtcdNet.Epoll.Sockets;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>Checks that a blocked loop thread is detected even when the other threads are busy.</summary>
public sealed class BusyLoopTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task What_waits_behind_a_long_request_is_relieved_while_others_are_busy()
    {
        using SocketTransport transport = SocketPair.Transport();
        // Create enough work that the loop threads are never idle.
        SocketPair[] busy = await Task.WhenAll(Enumerable.Range(0, Math.Max(2, Environment.ProcessorCount) * 60).Select(_ => SocketPair.ConnectAsync(transport)));
        await using SocketPair held = await SocketPair.ConnectAsync(transport);
        bool isOver = false;
        var turns = new int[busy.Length];
        Task[] working = [.. busy.Select((pair, i) => Task.Run(() => WorkAsync(pair, () => turns[i]++ >= 0 && !Volatile.Read(ref isOver))))];
        await Eventually.TrueAsync(() => turns.All(static count => count > 0), "work on all connections");

        Task<bool> holding = HoldUpAsync(held);
        await held.Client.SendAsync(new byte[1]);
        bool isRelieved = await holding;
        Volatile.Write(ref isOver, true);
        await Task.WhenAll(working).WaitAsync(s_limit);
        foreach (SocketPair pair in busy)
            await pair.DisposeAsync();
        Assert.True(isRelieved);
    }

    /// <summary>Works for two milliseconds on every read.</summary>
    private static async Task WorkAsync(SocketPair pair, Func<bool> goesOn)
    {
        PipeReader input = pair.Server.Transport.Input;
        do
        {
            pair.Client.Send(new byte[1]);
            ReadResult read = await input.ReadAsync().ConfigureAwait(false);
            input.AdvanceTo(read.Buffer.End);
            for (long begin = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(begin) < TimeSpan.FromMilliseconds(2);)
                Thread.SpinWait(20);
        }
        while (goesOn());
    }

    /// <summary>Blocks the reading thread until another thread has run its pending work.</summary>
    private static async Task<bool> HoldUpAsync(SocketPair pair)
    {
        await pair.Server.Transport.Input.ReadAsync().ConfigureAwait(false);
        Assert.True(LoopThread.IsCurrent);
        using var next = new Next();
        LoopThread.Run(next);
        return next.IsDone.Wait(s_limit);
    }

    private sealed class Next : IThreadPoolWorkItem, IDisposable
    {
        public ManualResetEventSlim IsDone { get; } = new();

        public void Execute() => IsDone.Set();

        public void Dispose() => IsDone.Dispose();
    }
}
