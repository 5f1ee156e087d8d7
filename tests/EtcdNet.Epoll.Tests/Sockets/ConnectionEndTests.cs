using System.IO.Pipelines;
using System.Net.Sockets;
using EtcdNet.Epoll.Sockets;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>Tests closing a connection while the client disconnects or stays connected.</summary>
public sealed class ConnectionEndTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    private readonly SocketTransport _transport = SocketPair.Transport();

    public void Dispose() => _transport.Dispose();

    [Fact]
    public async Task A_connection_that_waits_to_close_takes_nothing_more_from_its_client()
    {
        await using SocketPair pair = await SocketPair.ConnectAsync(_transport);
        // More than the socket buffers of both sides can hold.
        _ = pair.Server.Transport.Output.WriteAsync(new byte[32 << 20]).AsTask();
        Task closing = pair.Server.DisposeAsync().AsTask();
        await pair.SendUntilHeldBackAsync();
        Assert.False(closing.IsCompleted);
        pair.Client.Close(0);
        await closing.WaitAsync(s_limit);
    }

    [Fact]
    public async Task Who_writes_to_a_client_that_has_left_is_told_without_an_exception()
    {
        await using SocketPair pair = await SocketPair.ConnectAsync(_transport);
        pair.Client.Close(0);
        for (FlushResult written = default; !written.IsCompleted;)
            written = await pair.Server.Transport.Output.WriteAsync(new byte[1000]).AsTask().WaitAsync(s_limit);
    }

    [Fact]
    public async Task Who_listens_for_the_end_and_fails_breaks_nothing()
    {
        await using SocketPair pair = await SocketPair.ConnectAsync(_transport);
        bool isTold = false;
        pair.Server.ConnectionClosed.Register(() => isTold = true);
        pair.Server.ConnectionClosed.Register(static () => throw new InvalidOperationException("a listener's fault"));
        pair.Client.Dispose();
        await pair.Server.DisposeAsync().AsTask().WaitAsync(s_limit);
        Assert.True(isTold);
    }

    [Fact]
    public async Task What_follows_urgent_data_is_read()
    {
        await using SocketPair pair = await SocketPair.ConnectAsync(_transport, static client =>
        {
            client.Send("ab"u8);
            client.Send("!"u8, SocketFlags.OutOfBand);
            client.Send("cd"u8);
        });
        ReadResult read = await pair.Server.Transport.Input.ReadAtLeastAsync(4).AsTask().WaitAsync(s_limit);
        Assert.Equal("abcd"u8, read.Buffer.FirstSpan);
    }
}
