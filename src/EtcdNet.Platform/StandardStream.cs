using System.Runtime.InteropServices;
using EtcdNet.Runtime;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Platform;

/// <summary>
/// Standard output or error, unbuffered. On Linux it bypasses <see cref="Console"/>, whose first write sends an escape
/// sequence to a terminal and which does not report a closed pipe. On Windows it does so for redirected output.
/// </summary>
internal sealed partial class StandardStream : SequentialStream
{
    private const int DuplicateCloseOnExec = 1030;
    private const int FirstFreeDescriptor = 3;
    private const int Interrupted = 4;
    private const int WouldBlock = 11;
    private const int BrokenPipe = 32;

    private readonly SafeFileHandle _handle;

    private StandardStream(SafeFileHandle handle) : base(FileAccess.Write) => _handle = handle;

    /// <summary>Whether the reader of the pipe has closed it. Such writes are discarded.</summary>
    public bool IsBroken { get; private set; }

    /// <summary>Opens standard output. Disposing the stream leaves the process's own descriptor open.</summary>
    public static Stream OpenOutput()
    {
        if (OperatingSystem.IsLinux())
            return Open(1);
        if (!OperatingSystem.IsWindows() || !Console.IsOutputRedirected)
            return Console.OpenStandardOutput();
        // Console returns the null stream if the process has no writable standard output.
        using Stream console = Console.OpenStandardOutput();
        return console == Null ? Null : new StandardStream(WindowsConsole.OpenOutput());
    }

    /// <summary>Opens standard error. Disposing the stream leaves the process's own descriptor open.</summary>
    public static Stream OpenError() => OperatingSystem.IsLinux() ? Open(2) : Console.OpenStandardError();

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (OperatingSystem.IsWindows())
        {
            IsBroken |= !WindowsConsole.TryWrite(_handle, buffer);
            return;
        }
        while (!buffer.IsEmpty)
        {
            nint written = WriteSome(_handle, buffer, (nuint)buffer.Length);
            if (written >= 0)
            {
                buffer = buffer[(int)written..];
                continue;
            }
            int error = Marshal.GetLastPInvokeError();
            if (error == BrokenPipe)
            {
                IsBroken = true;
                return;
            }
            // Another process that shares the descriptor may have made it non-blocking.
            if (error == WouldBlock)
                Thread.Sleep(1);
            else if (error != Interrupted)
                throw new IOException(Marshal.GetPInvokeErrorMessage(error));
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            _handle.Dispose();
        base.Dispose(disposing);
    }

    // The descriptor is duplicated, because the number of a closed one could later belong to a data file.
    private static Stream Open(int descriptor)
    {
        int copy = Control(descriptor, DuplicateCloseOnExec, FirstFreeDescriptor);
        return copy < 0 ? Null : new StandardStream(new SafeFileHandle(copy, ownsHandle: true));
    }

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int descriptor, int command, int argument);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    private static partial nint WriteSome(SafeFileHandle descriptor, ReadOnlySpan<byte> bytes, nuint count);
}
