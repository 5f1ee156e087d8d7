using System.Net;
using System.Net.Sockets;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Testing;

namespace EtcdNet.Peer.Tests.Transport;

public sealed class ReaderThreadStreamTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    private readonly NetworkStream _remote;
    private readonly ReaderThreadStream _stream;

    public ReaderThreadStreamTests()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Connect(listener.LocalEndpoint);
        _stream = new ReaderThreadStream(socket, "reader");
        _remote = new NetworkStream(listener.AcceptSocket(), ownsSocket: true);
    }

    [Fact]
    public async Task All_bytes_arrive_in_order_before_the_end()
    {
        byte[] sent = new byte[2 << 20];
        new Random(TestSeed.Next()).NextBytes(sent);
        using var received = new MemoryStream();
        Task copied = _stream.CopyToAsync(received, 1000);

        await _remote.WriteAsync(sent);
        await _remote.DisposeAsync();

        await copied.WaitAsync(s_limit);
        Assert.Equal(sent, received.ToArray());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Cancellation_or_disposal_ends_a_waiting_read_and_the_thread(bool cancels)
    {
        Task<Thread> first = ReadAndGetThreadAsync();
        await _remote.WriteAsync(new byte[1]);
        Thread thread = await first.WaitAsync(s_limit);
        Assert.Equal("reader", thread.Name);
        using var cancellation = new CancellationTokenSource();
        Task read = _stream.ReadExactlyAsync(new byte[1], cancellation.Token).AsTask();

        await (cancels ? cancellation.CancelAsync() : _stream.DisposeAsync().AsTask());

        Assert.IsAssignableFrom(
            cancels ? typeof(OperationCanceledException) : typeof(IOException),
            await Record.ExceptionAsync(() => read.WaitAsync(s_limit)));
        await Deadline.UntilAsync(() => !thread.IsAlive);
    }

    public void Dispose()
    {
        _stream.Dispose();
        _remote.Dispose();
    }

    private async Task<Thread> ReadAndGetThreadAsync()
    {
        Assert.Equal(1, await _stream.ReadAsync(new byte[1]).ConfigureAwait(false));
        return Thread.CurrentThread;
    }
}
