using System.Diagnostics;
using EtcdNet.Core.Threading;

namespace EtcdNet.Core.Tests.Consensus;

public sealed class ThreadParkingTests
{
    private static readonly TimeSpan _long = TimeSpan.FromMinutes(1);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_wake_up_before_the_sleep_keeps_the_thread_awake(bool isPortable)
    {
        var parking = Create(isPortable);
        parking.Prepare();
        parking.Unpark();
        long begun = Stopwatch.GetTimestamp();
        parking.Park(_long);
        Assert.True(Stopwatch.GetElapsedTime(begun) < _long / 2, "slept although it was woken before");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Sleeps_no_longer_than_it_was_told(bool isPortable)
    {
        var parking = Create(isPortable);
        parking.Prepare();
        var time = TimeSpan.FromMilliseconds(30);
        // A signal may end a sleep early, so park repeatedly and limit the total time.
        long begun = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(begun) < time)
            parking.Park(time);
        Assert.True(Stopwatch.GetElapsedTime(begun) < _long / 2);
        parking.Park(TimeSpan.Zero);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_wake_up_is_lost(bool isPortable)
    {
        const int Rounds = 50_000;
        var (ping, pong) = (Create(isPortable), Create(isPortable));
        int asked = 0, answered = 0;
        Task answering = Task.Factory.StartNew(
            () =>
            {
                for (int round = 1; round <= Rounds; round++)
                {
                    Await(ping, ref asked, round);
                    Volatile.Write(ref answered, round);
                    pong.Unpark();
                }
            },
            TaskCreationOptions.LongRunning);
        for (int round = 1; round <= Rounds; round++)
        {
            Volatile.Write(ref asked, round);
            ping.Unpark();
            Await(pong, ref answered, round);
        }
        await answering.WaitAsync(_long);
    }

    private static ThreadParking Create(bool isPortable) => isPortable ? new MonitorParking() : ThreadParking.Create();

    private static void Await(ThreadParking parking, ref int number, int wanted)
    {
        long begun = Stopwatch.GetTimestamp();
        while (true)
        {
            parking.Prepare();
            if (Volatile.Read(ref number) >= wanted)
                return;
            parking.Park(_long);
            Assert.True(Stopwatch.GetElapsedTime(begun) < _long, $"nobody woke the thread for {wanted}");
        }
    }
}
