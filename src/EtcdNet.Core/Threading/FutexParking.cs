using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace EtcdNet.Core.Threading;

/// <summary>
/// Parks a thread with one futex call to sleep and one to wake it. A monitor needs four calls, and the woken thread
/// then blocks on the lock that the waking thread still holds. This matters because every write waits for three
/// wake-ups.
/// </summary>
[SupportedOSPlatform("linux")]
internal sealed partial class FutexParking : ThreadParking
{
    private const int WaitPrivate = 128; // FUTEX_WAIT | FUTEX_PRIVATE_FLAG
    private const int WakePrivate = 129; // FUTEX_WAKE | FUTEX_PRIVATE_FLAG
    private const int Asleep = 0;
    private const int Awake = 1;

    private static readonly nint s_futexCall = RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 => 202,
        Architecture.Arm64 or Architecture.RiscV64 or Architecture.LoongArch64 => 98,
        _ => 0,
    };

    // The futex word. It is pinned in memory, because the kernel identifies a futex by its address.
    private readonly int[] _word = GC.AllocateArray<int>(1, pinned: true);

    /// <summary>Whether the futex system call's number is known for this CPU architecture.</summary>
    public static bool IsSupported => s_futexCall != 0;

    /// <inheritdoc/>
    public override void Prepare() => Interlocked.Exchange(ref _word[0], Asleep);

    /// <inheritdoc/>
    public override unsafe void Unpark()
    {
        Volatile.Write(ref _word[0], Awake);
        fixed (int* word = _word)
            _ = Futex(s_futexCall, word, WakePrivate, 1, null, null, 0);
    }

    /// <inheritdoc/>
    protected override unsafe void Sleep(TimeSpan timeout)
    {
        (long seconds, long ticks) = Math.DivRem(timeout.Ticks, TimeSpan.TicksPerSecond);
        var limit = new Timespec(seconds, ticks * TimeSpan.NanosecondsPerTick);
        bool isEndless = timeout == Timeout.InfiniteTimeSpan;
        fixed (int* word = _word)
        {
            // The caller checks its condition again after every outcome, including a timeout or a signal.
            _ = Futex(s_futexCall, word, WaitPrivate, Asleep, isEndless ? null : &limit, null, 0);
        }
    }

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static unsafe partial nint Futex(
        nint call, int* word, nint operation, nint value, Timespec* timeout, int* other, nint mask);

    [StructLayout(LayoutKind.Sequential)]
    private readonly struct Timespec(long seconds, long nanoseconds)
    {
        public readonly long Seconds = seconds;
        public readonly long Nanoseconds = nanoseconds;
    }
}
