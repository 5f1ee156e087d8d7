using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace EtcdNet.Epoll.Sockets;

/// <summary>
/// Sends bytes with a direct non-blocking system call. The kernel nearly always accepts them at once, so .NET's
/// asynchronous socket engine is only the fallback.
/// </summary>
internal static partial class SocketSender
{
    private const int DoNotWait = 0x40;
    private const int NoSignal = 0x4000;

    /// <summary>Completes when the kernel has accepted all bytes. One call at a time per socket.</summary>
    /// <exception cref="SocketException">The connection is lost.</exception>
    public static ValueTask SendAllAsync(this Socket socket, ReadOnlyMemory<byte> bytes, CancellationToken cancellation = default)
    {
        cancellation.ThrowIfCancellationRequested();
        // Treat an error as 0 bytes sent. SendRestAsync then hits the same error and throws the exception.
        int sent = (int)Math.Max(0, Send(socket.SafeHandle, bytes.Span, bytes.Length, DoNotWait | NoSignal));
        return sent == bytes.Length ? ValueTask.CompletedTask : SendRestAsync(socket, bytes[sent..], cancellation);
    }

    private static async ValueTask SendRestAsync(Socket socket, ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        while (!bytes.IsEmpty)
            bytes = bytes[await socket.SendAsync(bytes, SocketFlags.None, cancellation).ConfigureAwait(false)..];
    }

    [LibraryImport("libc", EntryPoint = "send")]
    private static partial nint Send(SafeHandle socket, ReadOnlySpan<byte> bytes, nint length, int flags);
}
