using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Epoll.Sockets;

/// <summary>Wraps an edge-triggered Linux epoll instance, which reports each change of a socket once.</summary>
internal sealed partial class Epoll : IDisposable
{
    /// <summary>The key of the result that reports a wakeup by <see cref="Call"/> instead of a socket event.</summary>
    public const long Called = 0;

    /// <summary>The maximum number of results of one <see cref="Wait(bool)"/>.</summary>
    public const int ResultsMax = 64;

    private const int CloseOnExec = 0x80000;
    private const int Add = 1;
    private const int Interrupted = 4;
    private const uint Readable = 0x001;
    private const uint Urgent = 0x002; // a read stops before urgent data, even if more bytes follow
    private const uint ReadHangup = 0x2000;
    private const uint EdgeTriggered = 1u << 31;

    // The offset of the key in the kernel's epoll_event structure, which is packed only on x64.
    private static readonly int s_nameAt = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? 4 : 8;
    private static readonly int s_size = s_nameAt + sizeof(long);

    private readonly SafeFileHandle _handle;
    private readonly byte[] _results = new byte[ResultsMax * s_size];
    private readonly SafeFileHandle _call;

    /// <exception cref="Win32Exception">No file descriptor is available.</exception>
    public Epoll()
    {
        _handle = Create(CloseOnExec);
        if (_handle.IsInvalid)
            throw new Win32Exception();
        _call = CreateEvent(0, CloseOnExec);
        try
        {
            if (_call.IsInvalid)
                throw new Win32Exception();
            Watch(_call, Called);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Registers a socket until it is closed.</summary>
    /// <param name="socket">The socket.</param>
    /// <param name="name">The key that identifies the socket in results.</param>
    /// <exception cref="Win32Exception">The system call failed.</exception>
    public void Watch(SafeHandle socket, long name)
    {
        Span<byte> change = stackalloc byte[s_size];
        change.Clear();
        MemoryMarshal.Write(change, Readable | Urgent | ReadHangup | EdgeTriggered);
        MemoryMarshal.Write(change[s_nameAt..], name);
        if (Control(_handle, Add, socket, ref MemoryMarshal.GetReference(change)) != 0)
            throw new Win32Exception();
    }

    /// <summary>Waits for events and returns their number. One thread at a time.</summary>
    /// <param name="isPoll">Whether to poll without blocking, which may return 0.</param>
    /// <exception cref="Win32Exception">The system call failed.</exception>
    public int Wait(bool isPoll)
    {
        while (true)
        {
            int count = Wait(_handle, _results, ResultsMax, isPoll ? 0 : -1);
            if (count >= 0)
                return count;
            if (Marshal.GetLastPInvokeError() != Interrupted)
                throw new Win32Exception();
        }
    }

    /// <summary>
    /// Returns one result of the last wait: the socket's key, and whether the event is more than readable data, such as
    /// a hangup or an error.
    /// </summary>
    public (long Name, bool MayHaveEnded) Result(int index)
    {
        ReadOnlySpan<byte> result = _results.AsSpan(index * s_size, s_size);
        return (MemoryMarshal.Read<long>(result[s_nameAt..]), (MemoryMarshal.Read<uint>(result) & ~Readable) != 0);
    }

    /// <summary>
    /// Wakes the current <see cref="Wait(bool)"/>, or the next one if none is in progress. Thread-safe.
    /// </summary>
    public void Call()
    {
        // The eventfd counter is never read. Every write triggers an edge, and the counter cannot overflow in practice.
        if (WriteEvent(_call, 1) != 0)
            throw new Win32Exception();
    }

    public void Dispose()
    {
        _handle.Dispose();
        _call.Dispose();
    }

    [LibraryImport("libc", EntryPoint = "epoll_create1", SetLastError = true)]
    private static partial SafeFileHandle Create(int flags);

    [LibraryImport("libc", EntryPoint = "epoll_ctl", SetLastError = true)]
    private static partial int Control(SafeFileHandle epoll, int operation, SafeHandle socket, ref byte change);

    [LibraryImport("libc", EntryPoint = "epoll_wait", SetLastError = true)]
    private static partial int Wait(SafeFileHandle epoll, [Out] byte[] results, int resultsMax, int milliseconds);

    [LibraryImport("libc", EntryPoint = "eventfd", SetLastError = true)]
    private static partial SafeFileHandle CreateEvent(uint value, int flags);

    [LibraryImport("libc", EntryPoint = "eventfd_write", SetLastError = true)]
    private static partial int WriteEvent(SafeFileHandle eventDescriptor, ulong value);
}
