using System.Buffers;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using EtcdNet.Epoll.Sockets;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>A loop survives consumers that throw or block.</summary>
public sealed class LoopFailureTests
{
    [Fact]
    public async Task An_exception_while_reading_closes_only_that_connection()
    {
        ConcurrentQueue<Exception> errors = new();
        using var loop = new SocketLoop("failing", errors.Enqueue);
        await using SocketPair failing = await ConnectAsync(loop);
        await using SocketPair other = await ConnectAsync(loop);
        var thrown = new InvalidOperationException("a bug");
        PipeBypass bypass = ((SocketConnection)failing.Server).Bypass;
        bypass.Reader = _ => throw thrown;
        bypass.Open(0);
        failing.Client.Send([1]);
        Assert.Equal(0, await failing.Client.ReceiveAsync(new byte[1]).InTimeAsync());
        Assert.Equal([thrown], errors);
        await Assert.ThrowsAsync<ConnectionAbortedException>(() => ReadAsync(failing));
        other.Client.Send([2]);
        Assert.Equal([2], await ReadAsync(other));
    }

    [Fact]
    public async Task Stalled_threads_are_replaced_up_to_a_limit_and_the_loop_continues_to_read()
    {
        const string Name = "stalled";
        using var loop = new SocketLoop(Name);
        await using SocketPair pair = await ConnectAsync(loop);
        var gate = new TaskCompletionSource();
        BlockingWork[] work =
            [.. Enumerable.Range(0, SocketLoop.ThreadsMax + 2).Select(_ => new BlockingWork(gate.Task))];
        try
        {
            foreach (BlockingWork one in work)
                loop.Post(one);
            await Eventually.TrueAsync(() => work.All(static one => one.HasStarted), "all work starts");
            Assert.Equal(SocketLoop.ThreadsMax, LoopThreads.Count(Name));
            pair.Client.Send([1]);
            Assert.Equal([1], await ReadAsync(pair));
        }
        finally
        {
            gate.SetResult();
        }
        await Eventually.TrueAsync(static () => LoopThreads.Count(Name) <= 3, "the extra threads exit");
    }

    [Fact]
    public async Task A_connection_whose_socket_stays_full_does_not_keep_a_thread_of_the_loop()
    {
        using var loop = new SocketLoop("flooded");
        await using SocketPair pair = await ConnectAsync(loop);
        var server = (SocketConnection)pair.Server;
        server.Socket.ReceiveBufferSize = 4 * LoopThread.BufferBytes;
        var leftLoop = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        server.Bypass.Reader = bytes =>
        {
            if (!LoopThread.IsCurrent)
                leftLoop.TrySetResult();
            SpinWait.SpinUntil(
                () => leftLoop.Task.IsCompleted || server.Socket.Available >= LoopThread.BufferBytes,
                TimeSpan.FromSeconds(1));
            return bytes.Length;
        };
        server.Bypass.Open(0);
        byte[] chunk = new byte[1 << 20];
        for (int sent = 0; !leftLoop.Task.IsCompleted; sent++)
        {
            Assert.InRange(sent, 0, 100);
            await pair.Client.SendAsync(chunk).InTimeAsync();
        }
    }

    private static async Task<byte[]> ReadAsync(SocketPair pair) =>
        (await pair.Server.Transport.Input.ReadAsync().AsTask().InTimeAsync()).Buffer.ToArray();

    private static async Task<SocketPair> ConnectAsync(SocketLoop loop)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await client.ConnectAsync(listener.LocalEndpoint);
        var server = new SocketConnection(await listener.AcceptSocketAsync(), MemoryPool<byte>.Shared, loop);
        loop.Add(server);
        return new SocketPair(client, server);
    }

    /// <summary>Blocks only threads of the loop, so that the test does not starve the thread pool.</summary>
    private sealed class BlockingWork(Task gate) : IThreadPoolWorkItem
    {
        private volatile bool _hasStarted;

        public bool HasStarted => _hasStarted;

        public void Execute()
        {
            _hasStarted = true;
            if (LoopThread.IsCurrent)
                gate.Wait();
        }
    }
}
