using System.ComponentModel;
using System.Runtime.InteropServices;
using EtcdNet.Hosting.Common;

namespace EtcdNet.Hosting.Platform;

/// <summary>
/// Locks the process in memory (<c>--memory-mlock</c>), because a swapped-out member responds too slowly.
/// </summary>
internal static partial class MemoryLock
{
    private const int Current = 1;
    private const int Future = 2;

    // The runtime reserves hundreds of gigabytes of address space, so lock only the pages that are touched.
    private const int OnFault = 4;

    /// <summary>Locks all current and future pages in use.</summary>
    /// <exception cref="ConfigurationException">The process is not permitted to lock memory.</exception>
    public static void LockAll()
    {
        if (LockAll(Current | Future | OnFault) == 0)
            return;
        string reason = new Win32Exception(Marshal.GetLastPInvokeError()).Message;
        throw new ConfigurationException($"--memory-mlock: memory cannot be locked: {reason}; allow it with CAP_IPC_LOCK or without a limit (LimitMEMLOCK=infinity, ulimit -l unlimited)")
        {
            LogMessage = "failed to start or run etcdnet", IsFatal = true,
        };
    }

    [LibraryImport("libc", EntryPoint = "mlockall", SetLastError = true)]
    private static partial int LockAll(int flags);
}
