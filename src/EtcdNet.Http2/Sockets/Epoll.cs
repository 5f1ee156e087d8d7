using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Http2.Sockets;

/// <summary>Linux's way to wait for many sockets at once. It tells of each change once (edge-triggered).</summary>
internal sealed partial class Epoll : IDisposable
{
    /// <summary>What <see cref="Call"/> is called in results.</summary>
    public const long Called = 0;

    /// <summary>Most results of one <see cref="Wait(bool)"/>.</summary>
    public const int ResultsMax = 64;

    private const int CloseOnExec = 0x80000;
    private const int Add = 1;
    private const int Interrupted = 4;
    private const uint Readable = 0x001;
    private const uint Urgent = 0x002; // a read ends before such data, whatever follows
    private const uint PeerHasEnded = 0x2000;
    private const uint EachChangeOnce = 1u << 31;

    // The kernel packs its structure on x64 only.
    private static readonly int s_nameAt = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? 4 : 8;
    private static readonly int s_size = s_nameAt + sizeof(long);

    private readonly SafeFileHandle _handle;
    private readonly byte[] _results = new byte[ResultsMax * s_size];
    private readonly SafeFileHandle _call;

    /// <exception cref="Win32Exception">There is no descriptor left.</exception>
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

    /// <summary>Tells of a socket from now on, until that is closed.</summary>
    /// <param name="socket">Which one.</param>
    /// <param name="name">What it is called in results.</param>
    /// <exception cref="Win32Exception">The kernel refuses it.</exception>
    public void Watch(SafeHandle socket, long name)
    {
        Span<byte> change = stackalloc byte[s_size];
        change.Clear();
        MemoryMarshal.Write(change, Readable | Urgent | PeerHasEnded | EachChangeOnce);
        MemoryMarshal.Write(change[s_nameAt..], name);
        if (Control(_handle, Add, socket, ref MemoryMarshal.GetReference(change)) != 0)
            throw new Win32Exception();
    }

    /// <summary>Waits until something has changed. Gives the number of results. One thread at a time.</summary>
    /// <param name="onlyLooks">Does not wait: there may be no result.</param>
    /// <exception cref="Win32Exception">The kernel refuses to.</exception>
    public int Wait(bool onlyLooks)
    {
        while (true)
        {
            int count = Wait(_handle, _results, ResultsMax, onlyLooks ? 0 : -1);
            if (count >= 0)
                return count;
            if (Marshal.GetLastPInvokeError() != Interrupted)
                throw new Win32Exception();
        }
    }

    /// <summary>One of the last results: the name of the socket, and whether there is more to it than bytes that have come.</summary>
    public (long Name, bool MayHaveEnded) Result(int index)
    {
        ReadOnlySpan<byte> result = _results.AsSpan(index * s_size, s_size);
        return (MemoryMarshal.Read<long>(result[s_nameAt..]), (MemoryMarshal.Read<uint>(result) & ~Readable) != 0);
    }

    /// <summary>Ends one <see cref="Wait(bool)"/>, if not this one then the next. Any thread.</summary>
    public void Call()
    {
        // Nobody reads the sum: each change of it is told, and it has room for more than there will ever be.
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
