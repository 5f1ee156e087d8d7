using System.Globalization;
using System.Runtime.InteropServices;

namespace EtcdNet.Benchmarks;

/// <summary>Reads the cost of a process from the system.</summary>
internal static partial class ProcessMeter
{
    /// <summary>User and system time since the start of the process, in seconds. From its clock: the file system tells it in steps of 10 ms.</summary>
    public static double CpuSeconds(int pid)
    {
        Span<long> time = stackalloc long[2];
        return FindClock(pid, out int clock) == 0 && ReadClock(clock, time) == 0
            ? time[0] + (time[1] / 1e9)
            : throw new InvalidOperationException($"process {pid} has ended");
    }

    /// <summary>Resident memory in MiB.</summary>
    public static double ResidentMebibytes(int pid) => Status(pid, "VmRSS:");

    /// <summary>
    /// Resident memory in MiB without mapped files, which the system may drop at any time and shares between processes: a program's code, in our case
    /// that of the runtime too.
    /// </summary>
    public static double PrivateMebibytes(int pid) => Status(pid, "RssAnon:") + Status(pid, "RssShmem:");

    /// <summary>Largest resident memory since the start of the process or <see cref="ResetPeak"/>, in MiB.</summary>
    public static double PeakMebibytes(int pid) => Status(pid, "VmHWM:");

    /// <summary>Sets the peak back to what is resident now.</summary>
    public static void ResetPeak(int pid) => File.WriteAllText($"/proc/{pid}/clear_refs", "5");

    private static double Status(int pid, string name)
    {
        var line = File.ReadLines($"/proc/{pid}/status").First(l => l.StartsWith(name, StringComparison.Ordinal));
        return long.Parse(line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)[1], CultureInfo.InvariantCulture) / 1024.0;
    }

    [LibraryImport("libc", EntryPoint = "clock_getcpuclockid")]
    private static partial int FindClock(int pid, out int clock);

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int ReadClock(int clock, Span<long> time);
}
