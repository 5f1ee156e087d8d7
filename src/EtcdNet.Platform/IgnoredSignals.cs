using System.Runtime.InteropServices;

namespace EtcdNet.Platform;

/// <summary>
/// Re-enables signals that the process inherited as ignored: SIGINT in a script's background job, or SIGHUP under
/// nohup. .NET does not deliver such signals, even to a registered handler.
/// </summary>
internal static partial class IgnoredSignals
{
    /// <summary>SIGPIPE, which the runtime itself ignores.</summary>
    public const PosixSignal BrokenPipe = (PosixSignal)13;

    private const nint Default = 0;

    /// <summary>Restores a signal's default disposition. Must be called before a handler is registered.</summary>
    public static void Restore(PosixSignal signal)
    {
        int number = signal switch
        {
            PosixSignal.SIGHUP => 1,
            PosixSignal.SIGINT => 2,
            BrokenPipe => 13,
            PosixSignal.SIGTERM => 15,
            _ => throw new ArgumentOutOfRangeException(nameof(signal), signal, "unsupported signal"),
        };
        if (!OperatingSystem.IsWindows())
            _ = SetHandler(number, Default);
    }

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint SetHandler(int signal, nint handler);
}
