using System.Globalization;
using System.Runtime.InteropServices;

namespace EtcdNet.Benchmarks;

/// <summary>Reads the CPU and memory use of a process.</summary>
internal static partial class ProcessMeter
{
    /// <summary>
    /// Returns the total user and system time in seconds. Uses the process's CPU clock, because /proc has only 10 ms
    /// resolution.
    /// </summary>
    public static double CpuSeconds(int pid)
    {
        Span<long> time = stackalloc long[2];
        return FindClock(pid, out int clock) == 0 && ReadClock(clock, time) == 0
            ? time[0] + (time[1] / 1e9)
            : throw new InvalidOperationException($"process {pid} has ended");
    }

    /// <summary>Returns the CPU time of the running threads in seconds, by thread ID and name.</summary>
    public static Dictionary<(string Id, string Name), double> ThreadSeconds(int pid)
    {
        var seconds = new Dictionary<(string, string), double>();
        foreach (string task in Directory.GetDirectories($"/proc/{pid}/task"))
        {
            try
            {
                seconds[(task, File.ReadAllText($"{task}/comm").Trim())] =
                    long.Parse(File.ReadAllText($"{task}/schedstat").Split(' ')[0], CultureInfo.InvariantCulture) / 1e9;
            }
            catch (IOException)
            {
                // The thread has exited.
            }
        }
        return seconds;
    }

    /// <summary>Resident memory in MiB.</summary>
    public static double ResidentMebibytes(int pid) => Status(pid, "VmRSS:");

    /// <summary>
    /// Resident memory in MiB, excluding mapped files such as program and runtime code, which the kernel can evict and
    /// share between processes.
    /// </summary>
    public static double PrivateMebibytes(int pid) => Status(pid, "RssAnon:") + Status(pid, "RssShmem:");

    /// <summary>Peak resident memory in MiB since process start or the last <see cref="ResetPeak"/>.</summary>
    public static double PeakMebibytes(int pid) => Status(pid, "VmHWM:");

    /// <summary>Resets the peak to the current resident size.</summary>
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
