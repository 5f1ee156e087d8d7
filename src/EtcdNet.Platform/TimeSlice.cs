using System.Runtime.InteropServices;

namespace EtcdNet.Platform;

/// <summary>
/// Requests short scheduler time slices to reduce wake-up latency. On a busy machine, a woken thread may have to wait
/// until another thread's slice ends. Linux 6.12 and later run threads with shorter slices first, without changing
/// their CPU share.
/// </summary>
internal static partial class TimeSlice
{
    /// <summary>The shortest slice that Linux allows.</summary>
    private const ulong Nanoseconds = 100_000;

    private const uint NormalPolicy = 0;

    private static readonly (nint Get, nint Set)? s_calls = RuntimeInformation.ProcessArchitecture switch
    {
        _ when !OperatingSystem.IsLinux() => null,
        Architecture.X64 => (315, 314),
        Architecture.Arm64 or Architecture.RiscV64 or Architecture.LoongArch64 => (275, 274),
        _ => null,
    };

    /// <summary>
    /// Shortens the slice of this thread and the threads that it starts later. Does nothing if the system does not
    /// support or permit it, or if another scheduling policy is set.
    /// </summary>
    public static unsafe void Shorten()
    {
        var attributes = new Attributes();
        if (s_calls is not { } calls || Get(calls.Get, 0, &attributes, sizeof(Attributes), 0) != 0 || attributes.Policy != NormalPolicy)
            return;
        attributes.Runtime = Nanoseconds;
        _ = Set(calls.Set, 0, &attributes, 0);
    }

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static unsafe partial nint Get(nint call, nint thread, Attributes* attributes, nint size, nint flags);

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static unsafe partial nint Set(nint call, nint thread, Attributes* attributes, nint flags);

    /// <summary>Linux's struct sched_attr. Other fields, notably the nice value, are written back unchanged.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Attributes
    {
        public uint Size;
        public uint Policy;
        public ulong Flags;
        public int Nice;
        public uint Priority;
        public ulong Runtime;
        public ulong Deadline;
        public ulong Period;
        public uint UtilizationMin;
        public uint UtilizationMax;
    }
}
