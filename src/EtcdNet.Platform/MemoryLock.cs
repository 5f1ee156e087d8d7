using System.ComponentModel;
using System.Runtime.InteropServices;
using Serilog;

namespace EtcdNet.Platform;

/// <summary>
/// Locks the process in memory (<c>--memory-mlock</c>), because a swapped-out member responds too slowly.
/// </summary>
internal static partial class MemoryLock
{
    private const int Current = 1;
    private const int Future = 2;

    // The runtime reserves hundreds of gigabytes of address space, so lock only the pages that are touched.
    private const int OnFault = 4;

    /// <summary>Locks all current and future pages in use, or logs a warning if that is not permitted.</summary>
    public static void LockAll(ILogger log)
    {
        if (LockAll(Current | Future | OnFault) == 0)
            return;
        string reason = new Win32Exception(Marshal.GetLastPInvokeError()).Message;
        log.ForContext("error", $"--memory-mlock: memory cannot be locked: {reason}").Warning(
            "continuing without locked memory; allow it with CAP_IPC_LOCK or without a limit "
            + "(LimitMEMLOCK=infinity, ulimit -l unlimited)");
    }

    [LibraryImport("libc", EntryPoint = "mlockall", SetLastError = true)]
    private static partial int LockAll(int flags);
}
