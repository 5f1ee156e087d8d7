using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;

namespace EtcdNet.Epoll.Sockets;

/// <summary>A pipe whose contents are sent to a socket.</summary>
internal sealed class SocketOutput
{
    private readonly Socket _socket;
    private readonly Pipe _pipe;
    private readonly Task _sending;

    public SocketOutput(Socket socket, MemoryPool<byte> memory, int unsentMax)
    {
        _socket = socket;
        _pipe = new Pipe(new PipeOptions(
            memory, PipeScheduler.Inline, PipeScheduler.ThreadPool, unsentMax, unsentMax / 2,
            useSynchronizationContext: false));
        _sending = SendAsync();
    }

    public PipeWriter Writer => _pipe.Writer;

    /// <summary>Completes when all bytes are sent or the connection is lost.</summary>
    public async Task CompleteAsync()
    {
        await _pipe.Writer.CompleteAsync().ConfigureAwait(false);
        await _sending.ConfigureAwait(false);
    }

    private async Task SendAsync()
    {
        try
        {
            for (bool isLast = false; !isLast;)
            {
                ReadResult written = await _pipe.Reader.ReadAsync().ConfigureAwait(false);
                foreach (ReadOnlyMemory<byte> part in written.Buffer)
                    await _socket.SendAllAsync(part).ConfigureAwait(false);
                _pipe.Reader.AdvanceTo(written.Buffer.End);
                isLast = written.IsCompleted;
            }
        }
        catch (Exception)
        {
            // The client has disconnected. Writers learn this from the flush result, because Kestrel would log an
            // exception as a server error.
        }
        await _pipe.Reader.CompleteAsync().ConfigureAwait(false);
    }
}
