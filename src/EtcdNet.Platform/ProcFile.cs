using System.Diagnostics;
using System.Globalization;
using EtcdNet.Runtime;

namespace EtcdNet.Platform;

/// <summary>
/// Reads process statistics from /proc. On other systems, memory and time come from .NET, and the rest is 0.
/// </summary>
public static class ProcFile
{
    private const int FieldStartTime = 22;
    private const int FieldUserTicks = 14;
    private const int FieldNice = 19;
    private const int FieldVirtualBytes = 23;
    private const int FieldResidentPages = 24;

    // USER_HZ is 100 on every Linux architecture that .NET runs on.
    private const double TicksPerSecond = 100;

    /// <summary>Number of file descriptors in use.</summary>
    public static int OpenFileDescriptors()
    {
        try
        {
            return OperatingSystem.IsLinux() ? Directory.EnumerateFileSystemEntries("/proc/self/fd").Count() : 0;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return 0;
        }
    }

    /// <summary>The soft limit of file descriptors.</summary>
    public static double FileDescriptorLimit() => Limit("Max open files");

    /// <summary>The soft limit of the address space, in bytes.</summary>
    public static double AddressSpaceLimit() => Limit("Max address space");

    /// <summary>Virtual memory, in bytes.</summary>
    public static double VirtualBytes() =>
        OperatingSystem.IsLinux() ? Stat(FieldVirtualBytes) : OfProcess(static self => self.VirtualMemorySize64);

    /// <summary>Resident memory, in bytes.</summary>
    public static double ResidentBytes() =>
        OperatingSystem.IsLinux() ? Stat(FieldResidentPages) * Environment.SystemPageSize : Environment.WorkingSet;

    /// <summary>Resident memory without mapped files, in bytes, or null if it cannot be read.</summary>
    public static long? AnonymousBytes()
    {
        if (!OperatingSystem.IsLinux())
            return Environment.WorkingSet;
        return Lines("/proc/self/statm").FirstOrDefault()?.Split(' ') is [_, var resident, var files, ..]
            ? (long)(Number(resident) - Number(files)) * Environment.SystemPageSize
            : null;
    }

    /// <summary>The user and system CPU time of all threads, in seconds.</summary>
    public static double CpuSeconds() => OperatingSystem.IsLinux()
        ? (Stat(FieldUserTicks) + Stat(FieldUserTicks + 1)) / TicksPerSecond
        : Environment.CpuUsage.TotalTime.TotalSeconds;

    /// <summary>The nice value of a process or thread, given its directory in /proc.</summary>
    public static double NiceValue(string directory) => Stat(FieldNice, directory);

    /// <summary>Start of the process, in seconds since 1970.</summary>
    public static double StartTimeSeconds()
    {
        if (!OperatingSystem.IsLinux())
            return OfProcess(static self => WallClock.Between(DateTimeOffset.UnixEpoch, self.StartTime).TotalSeconds);
        var boot = Lines("/proc/stat").FirstOrDefault(line => line.StartsWith("btime ", StringComparison.Ordinal));
        return boot is null ? 0 : Number(boot[6..]) + Stat(FieldStartTime) / TicksPerSecond;
    }

    /// <summary>Bytes received and sent by all interfaces of the process' network namespace.</summary>
    public static (double Received, double Sent) NetworkBytes()
    {
        var (received, sent) = (0d, 0d);
        foreach (var line in Lines("/proc/self/net/dev").Skip(2))
        {
            var columns = line[(line.IndexOf(':') + 1)..].Split(' ', StringSplitOptions.RemoveEmptyEntries);
            if (columns.Length < 9) continue;
            received += Number(columns[0]);
            sent += Number(columns[8]);
        }
        return (received, sent);
    }

    private static double OfProcess(Func<Process, double> read)
    {
        using var self = Process.GetCurrentProcess();
        return read(self);
    }

    private static double Limit(string name)
    {
        var line = Lines("/proc/self/limits").FirstOrDefault(line => line.StartsWith(name, StringComparison.Ordinal));
        if (line is null) return 0;
        var soft = line[name.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)[0];
        return soft == "unlimited" ? ulong.MaxValue : Number(soft);
    }

    /// <summary>
    /// Reads a field of /proc/self/stat by its number in proc(5). The second field may contain spaces, so counting
    /// starts after it.
    /// </summary>
    private static double Stat(int field, string directory = "/proc/self")
    {
        var line = Lines($"{directory}/stat").FirstOrDefault("");
        var columns = line[(line.LastIndexOf(')') + 1)..].Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return field - 3 < columns.Length ? Number(columns[field - 3]) : 0;
    }

    /// <summary>The machine's memory in bytes, regardless of any container; 0 if it is unknown.</summary>
    public static long MachineMemoryBytes() =>
        Lines("/proc/meminfo").FirstOrDefault("").Split(' ', StringSplitOptions.RemoveEmptyEntries)
            is ["MemTotal:", var kibibytes, ..] ? (long)Number(kibibytes) << 10 : 0;

    /// <summary>Returns the undecoded command line of this process; null if it is unavailable.</summary>
    public static byte[]? RawCommandLine()
    {
        try
        {
            return OperatingSystem.IsLinux() ? File.ReadAllBytes("/proc/self/cmdline") : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Returns the lines of a kernel file, or none if it cannot be read.</summary>
    internal static string[] Lines(string path)
    {
        try
        {
            return OperatingSystem.IsLinux() ? File.ReadAllLines(path) : [];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static double Number(string text) =>
        double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var value) ? value : 0;
}
