using System.Buffers;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Epoll.Sockets;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>Tests work items that other threads post to a socket loop.</summary>
[Collection(nameof(RunsAlone))]
public sealed class PostedWorkTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Work_that_never_runs_out_needs_no_more_threads_while_none_of_it_waits_for_long() =>
        Assert.InRange(await MostThreadsAsync("posts"), 1, 2);

    /// <summary>Each item is awaited before the next is posted, which exposes a lost wake-up.</summary>
    [Fact]
    public void Whatever_is_posted_is_run_at_once_also_while_the_loop_ends()
    {
        const int Posters = 3, Each = 4000;
        int late = 0;
        for (int round = 0; round < 5; round++)
        {
            using var loop = new SocketLoop("posted");
            Thread[] posters = [.. Enumerable.Range(0, Posters).Select(number => new Thread(() =>
            {
                using var once = new Once();
                for (int i = 0; i < Each; i++)
                {
                    if (i == Each / 2 && number == 0)
                        loop.Dispose();
                    loop.Post(once);
                    if (!once.IsDone.Wait(s_limit))
                        Interlocked.Increment(ref late);
                    once.IsDone.Reset();
                }
            }))];
            foreach (Thread poster in posters)
                poster.Start();
            foreach (Thread poster in posters)
                poster.Join();
        }
        Assert.Equal(0, late);
    }

    [Fact]
    public void What_is_posted_for_the_end_waits_for_all_else() =>
        Assert.Equal("abcd!", Order(new SocketLoop("last", time: new WorkClock())));

    [Theory]
    [InlineData(true, "aab!")]
    [InlineData(false, "aa!b")]
    public async Task Work_for_the_end_waits_for_later_input_only_if_the_loop_polls(bool polls, string expected)
    {
        using var loop = new SocketLoop("polls", time: new WorkClock()) { PollsBeforeLast = polls };
        var order = new StringBuilder();
        using var done = new CountdownEvent(4);
        await using SocketPair later = Readable(loop, () => Note('b'));
        await using SocketPair second = Readable(loop, () => Note('a'));
        await using SocketPair first = Readable(loop, () =>
        {
            Note('a');
            loop.PostLast(new Noted(() => Note('!')));
            loop.Add((SocketConnection)later.Server);
        });

        loop.Post(new Noted(() => Array.ForEach([first, second], pair => loop.Add((SocketConnection)pair.Server))));

        Assert.True(done.Wait(s_limit));
        Assert.Equal(expected, order.ToString());

        void Note(char name)
        {
            order.Append(name);
            done.Signal();
        }
    }

    [Fact]
    public async Task Work_that_never_runs_out_does_not_keep_what_is_posted_for_the_end()
    {
        using var loop = new SocketLoop("never-last");
        Endless[] items = [.. Enumerable.Range(0, 3).Select(_ => new Endless(loop))];
        foreach (Endless item in items)
            loop.Post(item);
        await Eventually.TrueAsync(() => items.All(static item => item.Turns > 0), "a turn of each");
        using var last = new Once();
        loop.PostLast(last);
        Assert.True(last.IsDone.Wait(s_limit));
        foreach (Endless item in items)
            item.IsOver = true;
    }

    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    public void Work_that_keeps_its_thread_keeps_nothing_behind_it(int number)
    {
        using var loop = new SocketLoop("kept");
        using var gate = new ManualResetEventSlim();
        for (int i = 0; i < number; i++)
        {
            loop.Post(new Kept(gate));
            using var next = new Once();
            loop.Post(next);
            Assert.True(next.IsDone.Wait(s_limit));
        }
        gate.Set();
    }

    /// <summary>Returns a connection that has an unread byte and is not added to its loop yet.</summary>
    private static SocketPair Readable(SocketLoop loop, Action onRead)
    {
        using Socket listener = ListenSocket.Open(new IPEndPoint(IPAddress.Loopback, 0), reusePort: false);
        listener.Listen();
        var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        client.Connect(listener.LocalEndPoint!);
        client.Send(new byte[1]);
        var server = new SocketConnection(listener.Accept(), MemoryPool<byte>.Shared, loop);
        Assert.True(server.Socket.Poll(s_limit, SelectMode.SelectRead));
        server.Bypass.Reader = bytes =>
        {
            onRead();
            return bytes.Length;
        };
        server.Bypass.Open(0);
        return new SocketPair(client, server);
    }

    private static string Order(SocketLoop loop)
    {
        using (loop)
        {
            var order = new StringBuilder();
            using var done = new CountdownEvent(5);
            loop.Post(new Noted(() =>
            {
                loop.PostLast(Note('!'));
                foreach (char name in "abcd")
                    loop.Post(Note(name));
            }));
            Assert.True(done.Wait(s_limit));
            return order.ToString();

            Noted Note(char name) => new(() =>
            {
                lock (order)
                    order.Append(name);
                done.Signal();
            });
        }
    }

    private static async Task<int> MostThreadsAsync(string name)
    {
        var clock = new WorkClock();
        using var loop = new SocketLoop(name, time: clock);
        Endless[] items = [.. Enumerable.Range(0, 30).Select(_ => new Endless(loop, clock))];
        // The work starts after the loop has handled its wake-up event, which would otherwise wait behind it.
        loop.Post(new Noted(() => loop.PostLast(new Noted(() => Array.ForEach(items, loop.Post)))));
        int most = 0;
        await Eventually.TrueAsync(
            () =>
            {
                most = Math.Max(most, LoopThreads.Count(name));
                return items.All(static item => item.Turns > 500);
            },
            "many turns of each");
        foreach (Endless item in items)
            item.IsOver = true;
        return most;
    }

    /// <summary>A clock that only work advances, so that a busy machine does not look like a stall.</summary>
    private sealed class WorkClock : TimeProvider
    {
        private long _ticks;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Volatile.Read(ref _ticks);

        public void Advance(TimeSpan time) => Interlocked.Add(ref _ticks, time.Ticks);
    }

    /// <summary>A work item that runs for a few microseconds and posts itself again.</summary>
    private sealed class Endless(SocketLoop loop, WorkClock? clock = null) : IThreadPoolWorkItem
    {
        private int _turns;
        private volatile bool _isOver;

        public int Turns => Volatile.Read(ref _turns);

        public bool IsOver
        {
            set => _isOver = value;
        }

        public void Execute()
        {
            for (long begin = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(begin) < TimeSpan.FromMicroseconds(10);)
                Thread.SpinWait(5);
            clock?.Advance(TimeSpan.FromMicroseconds(10));
            Interlocked.Increment(ref _turns);
            if (!_isOver)
                loop.Post(this);
        }
    }

    private sealed class Noted(Action work) : IThreadPoolWorkItem
    {
        private int _isTaken;

        public void Execute()
        {
            if (Interlocked.Exchange(ref _isTaken, 1) == 0)
                work();
        }
    }

    private sealed class Once : IThreadPoolWorkItem, IDisposable
    {
        public ManualResetEventSlim IsDone { get; } = new();

        public void Execute() => IsDone.Set();

        public void Dispose() => IsDone.Dispose();
    }

    /// <summary>
    /// A work item that blocks on its first run, like a waiting response, and does nothing on later runs.
    /// </summary>
    private sealed class Kept(ManualResetEventSlim gate) : IThreadPoolWorkItem
    {
        private int _isTaken;

        public void Execute()
        {
            if (Interlocked.Exchange(ref _isTaken, 1) == 0)
                gate.Wait(s_limit);
        }
    }
}
