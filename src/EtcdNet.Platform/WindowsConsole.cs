using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Platform;

/// <summary>The properties of Windows standard streams that <see cref="Console"/> does not expose.</summary>
internal static partial class WindowsConsole
{
    private const int StandardOutput = -11;
    private const int StandardError = -12;
    private const uint VirtualTerminalProcessing = 4;
    private const int BrokenPipe = 109;
    private const int PipeClosing = 232;
    private const int PipeNotConnected = 233;

    /// <summary>Whether the console interprets escape sequences. Standard output and error share its mode.</summary>
    public static bool SupportsAnsi() =>
        (GetConsoleMode(GetStdHandle(StandardOutput), out uint mode) != 0
            || GetConsoleMode(GetStdHandle(StandardError), out mode) != 0)
        && (mode & VirtualTerminalProcessing) != 0;

    /// <summary>Returns the handle of standard output. Disposing it leaves the process's handle open.</summary>
    public static SafeFileHandle OpenOutput() => new(GetStdHandle(StandardOutput), ownsHandle: false);

    /// <summary>Writes all bytes. Returns false if the handle is a pipe that its reader has closed.</summary>
    /// <exception cref="IOException">The write failed for another reason.</exception>
    public static bool TryWrite(SafeFileHandle handle, ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            if (WriteFile(handle, bytes, bytes.Length, out int written, 0) == 0)
            {
                int error = Marshal.GetLastPInvokeError();
                if (error is BrokenPipe or PipeClosing or PipeNotConnected)
                    return false;
                throw new IOException(Marshal.GetPInvokeErrorMessage(error));
            }
            bytes = bytes[written..];
        }
        return true;
    }

    [LibraryImport("kernel32.dll")]
    private static partial nint GetStdHandle(int stream);

    [LibraryImport("kernel32.dll")]
    private static partial int GetConsoleMode(nint handle, out uint mode);

    [LibraryImport("kernel32.dll", SetLastError = true)]
    private static partial int WriteFile(
        SafeFileHandle handle, ReadOnlySpan<byte> bytes, int count, out int written, nint overlapped);
}
