using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Threading;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests running a mailbox consumer's iterations inline on other threads.</summary>
public sealed class MailboxStandInTests(ITestOutputHelper output)
{
    private static readonly TimeSpan _long = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _short = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// Each poster waits for its item before posting the next, so a lost wake-up causes a hang. Only the mutual
    /// exclusion of iterations protects the shared state.
    /// </summary>
    [Fact]
    public void One_turn_at_a_time_whoever_has_it_and_nothing_is_forgotten()
    {
        const int Posters = 3, Each = 8000;
        int seed = TestSeed.Next();
        output.WriteLine($"ETCDNET_SEED={seed}");
        var stage = new Stage();
        var consumer = new Thread(() => stage.Run(new Random(seed)));
        consumer.Start();
        int inTime = 0;
        Thread[] posters = [.. Enumerable.Range(0, Posters).Select(number => new Thread(() =>
        {
            var random = new Random(seed + number);
            for (int i = 0; i < Each && stage.Handle(random, number); i++)
                Interlocked.Increment(ref inTime);
        }))];
        foreach (Thread poster in posters)
            poster.Start();
        foreach (Thread poster in posters)
            poster.Join();
        stage.Box.Close();

        Assert.True(consumer.Join(_long));
        Assert.Equal(Posters * Each, inTime);
        Assert.Equal(Posters * Each, stage.Handled);
        Assert.False(stage.Overlapped);
        Assert.InRange(stage.StoodIn, 1, Posters * Each);
    }

    [Fact]
    public void A_consumer_that_is_closed_waits_for_the_stand_in()
    {
        using var consumer = new Consumer();
        bool hasEnded = true;
        Assert.Equal(InlineRunResult.Done, consumer.RunInline(static _ => true, () =>
        {
            consumer.Box.Close();
            hasEnded = consumer.Thread.Join(TimeSpan.FromMilliseconds(20));
            return Urgency.Soon;
        }));

        Assert.False(hasEnded);
        Assert.True(consumer.Thread.Join(_long));
    }

    [Fact]
    public void What_is_too_much_for_a_stand_in_wakes_the_consumer()
    {
        using var consumer = new Consumer();
        Assert.Equal(InlineRunResult.Declined,
            consumer.RunInline(static _ => false, static () => throw new InvalidOperationException("it was too much")));
        Assert.True(SpinWait.SpinUntil(() => consumer.Taken == consumer.Posted, _long));
    }

    [Theory]
    [InlineData(true, 2)]
    [InlineData(false, 1)]
    public void Routine_work_that_arrives_during_an_inline_run_gets_one_more_iteration(bool isRoutine, int expected)
    {
        using var consumer = new Consumer();
        int turns = 0, taken = 0;
        consumer.RunInline(_ => turns == 0 || isRoutine, () =>
        {
            turns++;
            taken = consumer.Taken;
            consumer.Box.Post(1);
            return Urgency.Soon;
        });

        Assert.Equal(expected, turns);
        Assert.True(SpinWait.SpinUntil(() => consumer.Taken == taken + 1, _long));
    }

    [Fact]
    public void What_a_stand_in_throws_fails_the_consumer()
    {
        using var consumer = new Consumer();
        Assert.Equal(InlineRunResult.Idle,
            consumer.RunInline(static _ => true, static () => throw new IOException("the disk is gone")));
        Assert.True(consumer.Thread.Join(_long));
        Assert.Equal("the disk is gone", Assert.IsType<IOException>(consumer.Failure).Message);
    }

    /// <summary>A pipeline stage whose items are handled by its consumer or inline by the posting threads.</summary>
    private sealed class Stage
    {
        private readonly long[] _handled = new long[8];
        private readonly long[] _posted = new long[8];
        private List<int> _batch = [];
        private int _inside;

        public Mailbox<int> Box { get; } = new();

        // Written only during an iteration, without a lock.
        public int Handled { get; private set; }

        public bool Overlapped { get; private set; }

        public int StoodIn { get; private set; }

        /// <summary>
        /// Runs the consumer. It sleeps either indefinitely or so briefly that it may wake during an inline iteration.
        /// </summary>
        public void Run(Random random)
        {
            while (Box.Wait(random.Next(2) == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromMicroseconds(random.Next(1, 50))))
            {
                if (Box.TryTakeAll(ref _batch))
                    Turn();
            }
        }

        /// <summary>
        /// Posts an item in a randomly chosen way and waits until it is handled. Returns false on timeout.
        /// </summary>
        public bool Handle(Random random, int poster)
        {
            long mine = ++_posted[poster];
            switch (random.Next(4))
            {
                case 0:
                    Box.Post(poster, Urgency.Soon);
                    break;
                case 1:
                    Box.Post(poster, Urgency.Lazy);
                    RunInline(Urgency.Now);
                    break;
                default:
                    Box.PostWithoutWake(poster, Urgency.Soon, out bool wouldWake);
                    if (wouldWake)
                        RunInline(Urgency.Lazy);
                    break;
            }
            long begun = Environment.TickCount64;
            while (Volatile.Read(ref _handled[poster]) != mine)
            {
                if (Environment.TickCount64 - begun > _long.TotalMilliseconds)
                    return false;
                Thread.Yield();
            }
            return true;
        }

        private void RunInline(Urgency urgency) => Box.TryRunInline(
            ref _batch,
            static waiting => waiting.Count < 3,
            () =>
            {
                StoodIn++;
                Turn();
                return Urgency.Soon;
            },
            urgency);

        private void Turn()
        {
            Overlapped |= Interlocked.Increment(ref _inside) != 1;
            foreach (int poster in _batch)
            {
                Handled++;
                Volatile.Write(ref _handled[poster], _handled[poster] + 1);
            }
            Interlocked.Decrement(ref _inside);
        }
    }

    /// <summary>A consumer that takes every posted item.</summary>
    private sealed class Consumer : IDisposable
    {
        private List<int> _batch = [];
        private int _taken;

        public Consumer()
        {
            Box = new Mailbox<int>();
            Thread = new Thread(Run);
            Thread.Start();
        }

        public Mailbox<int> Box { get; }

        public Thread Thread { get; }

        public int Posted { get; private set; }

        public int Taken => Volatile.Read(ref _taken);

        public Exception? Failure { get; private set; }

        /// <summary>Posts items until the consumer is asleep, and then runs the iteration inline.</summary>
        public InlineRunResult RunInline(Func<List<int>, bool> canRunInline, Func<Urgency> turn)
        {
            Assert.True(SpinWait.SpinUntil(
                () =>
                {
                    Posted++;
                    return Box.PostWithoutWake(1, Urgency.Now, out bool wouldWake) && wouldWake;
                },
                _long));
            return Box.TryRunInline(ref _batch, canRunInline, turn);
        }

        public void Dispose()
        {
            Box.Close();
            Thread.Join();
        }

        private void Run()
        {
            try
            {
                while (Box.Wait(Timeout.InfiniteTimeSpan))
                {
                    Box.TryTakeAll(ref _batch);
                    Volatile.Write(ref _taken, _taken + _batch.Count);
                }
            }
            catch (IOException error)
            {
                Failure = error;
            }
        }
    }
}
