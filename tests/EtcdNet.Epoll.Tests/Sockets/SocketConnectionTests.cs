using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using EtcdNet.Epoll.Sockets;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>Tests the connection behaviour that Kestrel and the HTTP/2 server rely on.</summary>
public sealed class SocketConnectionTests : IDisposable
{
    private readonly SocketTransport _transport = SocketPair.Transport();

    public void Dispose() => _transport.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Bytes_arrive_as_they_were_sent(int seed)
    {
        var random = new Random(seed);
        byte[] sent = new byte[random.Next(4 << 20, 8 << 20)];
        random.NextBytes(sent);
        await using SocketPair pair = await SocketPair.ConnectAsync(_transport);
        Task sending = SendInPiecesAsync(pair.Client, sent, new Random(seed));
        var received = new ArrayBufferWriter<byte>(sent.Length);
        for (bool isLast = false; !isLast;)
        {
            // Sometimes continue on another thread while more data arrives.
            if (random.Next(8) == 0)
                await Task.Yield();
            ReadResult read = await pair.Server.Transport.Input.ReadAsync();
            long taken = read.IsCompleted ? read.Buffer.Length : random.NextInt64(read.Buffer.Length + 1);
            foreach (ReadOnlyMemory<byte> part in read.Buffer.Slice(0, taken))
                received.Write(part.Span);
            SequencePosition end = read.Buffer.GetPosition(taken);
            pair.Server.Transport.Input.AdvanceTo(end, random.Next(2) == 0 ? end : read.Buffer.End);
            isLast = read.IsCompleted;
        }
        await sending;
        Assert.True(received.WrittenSpan.SequenceEqual(sent));
    }

    [Fact]
    public async Task What_is_written_is_sent_before_the_connection_closes()
    {
        await using SocketPair pair = await SocketPair.ConnectAsync(_transport);
        byte[] sent = new byte[3 << 20];
        new Random(4).NextBytes(sent);
        var received = new MemoryStream();
        Task receiving = new NetworkStream(pair.Client).CopyToAsync(received);
        await pair.Server.Transport.Output.WriteAsync(sent);
        await pair.Server.DisposeAsync();
        await receiving.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.True(received.ToArray().AsSpan().SequenceEqual(sent));
    }

    [Fact]
    public async Task A_reader_learns_why_nothing_more_comes()
    {
        await using SocketPair left = await SocketPair.ConnectAsync(_transport);
        left.Client.Shutdown(SocketShutdown.Send);
        Assert.True((await ReadAsync(left.Server)).IsCompleted);

        await using SocketPair reset = await SocketPair.ConnectAsync(_transport);
        reset.Client.Close(0);
        await Assert.ThrowsAsync<ConnectionResetException>(() => ReadAsync(reset.Server));

        await using SocketPair aborted = await SocketPair.ConnectAsync(_transport);
        Task<ReadResult> reading = ReadAsync(aborted.Server);
        aborted.Server.Abort(new ConnectionAbortedException("for a reason"));
        Assert.Equal("for a reason", (await Assert.ThrowsAsync<ConnectionAbortedException>(() => reading)).Message);
        Assert.Equal(0, await aborted.Client.ReceiveAsync(new byte[1]));
        foreach (SocketPair pair in new[] { left, reset, aborted })
            await Eventually.TrueAsync(() => pair.Server.ConnectionClosed.IsCancellationRequested, "the end that others are told of");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_connection_that_nobody_reads_holds_its_client_back_and_can_be_closed(bool isAborted)
    {
        await using SocketPair pair = await SocketPair.ConnectAsync(_transport);
        await pair.SendUntilHeldBackAsync();
        if (isAborted)
            pair.Server.Abort(new ConnectionAbortedException());
        await pair.Server.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(30));
    }

    [Fact]
    public async Task A_listener_that_is_closed_ends_its_accepting()
    {
        IConnectionListener listener = await _transport.BindAsync(new IPEndPoint(IPAddress.Loopback, 0));
        Task<ConnectionContext?> accepting = listener.AcceptAsync().AsTask();
        await listener.UnbindAsync();
        Assert.Null(await accepting.WaitAsync(TimeSpan.FromSeconds(30)));
    }

    [Fact]
    public async Task The_threads_end_with_the_loop()
    {
        const string Name = "loop-in-a-test";
        var loop = new SocketLoop(Name);
        await Eventually.TrueAsync(static () => LoopThreads.Count(Name) >= 2, "the threads");
        loop.Dispose();
        await Eventually.TrueAsync(static () => LoopThreads.Count(Name) == 0, "their end");
    }

    private static async Task<ReadResult> ReadAsync(ConnectionContext connection) => await connection.Transport.Input.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(30));

    private static async Task SendInPiecesAsync(Socket client, byte[] bytes, Random random)
    {
        for (int at = 0; at < bytes.Length;)
            at += await client.SendAsync(bytes.AsMemory(at, Math.Min(bytes.Length - at, 1 << random.Next(20))));
        client.Shutdown(SocketShutdown.Send);
    }
}
