using System.Runtime.InteropServices;

namespace EtcdNet.StateMachine.Tests.Support;

/// <summary>Compares the CPU time of two actions. The ratio does not depend on the machine's speed or load.</summary>
internal static partial class Effort
{
    private const int Rounds = 2;
    private const int ThreadProcessorTime = 3; // CLOCK_THREAD_CPUTIME_ID

    /// <summary>
    /// Returns the first action's CPU time divided by the second's, using the best of several alternating rounds.
    /// </summary>
    public static double Ratio(Action one, Action other)
    {
        (double first, double second) = (double.MaxValue, double.MaxValue);
        for (int round = 0; round < Rounds; round++)
        {
            first = Math.Min(first, Measure(one));
            second = Math.Min(second, Measure(other));
        }
        return first / second;
    }

    private static double Measure(Action work)
    {
        double started = Now();
        work();
        return Now() - started;
    }

    private static double Now()
    {
        Assert.Equal(0, GetTime(ThreadProcessorTime, out Time now));
        return (now.Seconds * 1e9) + now.Nanoseconds;
    }

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int GetTime(int clock, out Time time);

    private readonly struct Time
    {
        public readonly nint Seconds;
        public readonly nint Nanoseconds;
    }
}
