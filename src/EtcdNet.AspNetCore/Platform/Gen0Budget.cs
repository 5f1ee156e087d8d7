using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace EtcdNet.AspNetCore.Platform;

/// <summary>
/// Fits the allocations between two garbage collections to the memory limit. A collection copies the requests in
/// flight, so with a small budget a backlog lowers the throughput and grows further. A large budget takes memory that a
/// small container needs for its clients. The runtime reads the setting only at startup, so the native executable
/// replaces its own process image to change it.
/// </summary>
internal static partial class Gen0Budget
{
    /// <summary>The budget that Native.props compiles in. It applies without a memory limit.</summary>
    public const long DefaultBytes = 14 << 20;

    private const string Variable = "DOTNET_GCGen0MaxBudget";
    private const long BytesMin = 10 << 20;
    private const long BytesMax = 32 << 20;
    private const int HeapDivisor = 24;

    /// <summary>AT_EXECFN: the path by which the process was started. It also determines the process's name.</summary>
    private const nuint ExecutablePath = 31;

    /// <summary>Returns the budget for a heap limit, which equals the machine's memory if no limit is set.</summary>
    public static long For(long heapLimit, long machineBytes) =>
        Math.Clamp(heapLimit / HeapDivisor, BytesMin, heapLimit < machineBytes ? BytesMax : DefaultBytes);

    /// <summary>
    /// Starts the executable again in this process if it needs another budget. Returns if it does not, or if that
    /// fails. Call it before anything is read or written.
    /// </summary>
    /// <param name="argumentCount">The number of command-line arguments.</param>
    public static unsafe void Apply(int argumentCount)
    {
        if (!OperatingSystem.IsLinux() || RuntimeFeature.IsDynamicCodeCompiled
            || Environment.GetEnvironmentVariable(Variable) is not null)
            return;
        long softLimit = (MemoryCgroup.OfProcess().ReadSoftLimit() ?? long.MaxValue) / 4 * 3;
        long heapLimit = Math.Min(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, softLimit);
        long bytes = For(heapLimit, ProcFile.MachineMemoryBytes());
        if (bytes == DefaultBytes || ProcFile.RawCommandLine() is not [.., 0] line)
            return;
        fixed (byte* start = line)
        {
            List<nint> words = [];
            for (int at = 0; at < line.Length; at = Array.IndexOf(line, (byte)0, at) + 1)
                words.Add((nint)(start + at));
            // With other words, a loader or an emulator has started the executable, and it may be required.
            if (words.Count == argumentCount + 1 && SetVariable(Variable, $"{bytes:X}", overwrites: 1) == 0)
                _ = Execute(GetAuxiliaryValue(ExecutablePath), [.. words, 0]);
        }
    }

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetVariable(string name, string value, int overwrites);

    [LibraryImport("libc", EntryPoint = "getauxval")]
    private static partial nint GetAuxiliaryValue(nuint type);

    [LibraryImport("libc", EntryPoint = "execv")]
    private static partial int Execute(nint path, ReadOnlySpan<nint> arguments);
}
