using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace EtcdNet.Http2.Sockets;

/// <summary>Sends bytes. Nearly always the system takes them at once, and the machinery with which .NET waits for room is not needed.</summary>
internal static partial class SocketSender
{
    private const int DoNotWait = 0x40;
    private const int NoSignal = 0x4000;

    /// <summary>Completes when the system has all of them. One call at a time for each socket.</summary>
    /// <exception cref="SocketException">The connection is gone.</exception>
    public static ValueTask SendAllAsync(this Socket socket, ReadOnlyMemory<byte> bytes, CancellationToken cancellation = default)
    {
        cancellation.ThrowIfCancellationRequested();
        // After an error the next try fails too, with an exception.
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
