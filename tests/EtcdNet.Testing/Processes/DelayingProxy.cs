using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Threading.Channels;

namespace EtcdNet.Testing.Processes;

/// <summary>Forwards connections to a loopback port, and delays the data that comes back.</summary>
public sealed class DelayingProxy : IAsyncDisposable
{
    private readonly TcpListener _listener;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _accepting;

    public DelayingProxy(int port, TimeSpan delay, int? listenPort = null)
    {
        _listener = new TcpListener(IPAddress.Loopback, listenPort ?? FreePorts.Take(1)[0]);
        _listener.Start();
        Delay = delay;
        _accepting = AcceptAsync(port);
    }

    /// <summary>The delay of new connections.</summary>
    public TimeSpan Delay { get; set; }

    /// <summary>The delay in the direction of the server.</summary>
    public TimeSpan RequestDelay { get; init; }

    /// <summary>
    /// Selects connections, by their first request, that deliver nothing more once a large block of data is sent.
    /// </summary>
    public Func<string, bool>? LosesLargeData { get; set; }

    /// <summary>The URL at which the proxy listens.</summary>
    public string Url => $"http://{_listener.LocalEndpoint}";

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting;
        _listener.Dispose();
        _stop.Dispose();
    }

    private async Task AcceptAsync(int port)
    {
        List<Task> connections = [];
        try
        {
            while (true)
                connections.Add(ForwardAsync(await _listener.AcceptTcpClientAsync(_stop.Token), port, Delay));
        }
        catch (OperationCanceledException)
        {
            // A connection fails whenever its member is not running.
            await Task.WhenAll(connections).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ForwardAsync(TcpClient accepted, int port, TimeSpan delay)
    {
        using TcpClient client = accepted;
        using var server = new TcpClient();
        await server.ConnectAsync(IPAddress.Loopback, port, _stop.Token);
        (client.NoDelay, server.NoDelay) = (true, true);
        var request = new StringBuilder();
        await Task.WhenAny(
            CopyAsync(client, server, RequestDelay, request), CopyAsync(server, client, delay, request));
    }

    private async Task CopyAsync(TcpClient from, TcpClient to, TimeSpan delay, StringBuilder request)
    {
        // Blocks travel at the same time, so the delay does not limit the throughput.
        var blocks = Channel.CreateUnbounded<(Task Due, byte[] Data)>();
        _ = ReadAsync(from, delay, request, blocks.Writer)
            .ContinueWith(_ => blocks.Writer.Complete(), TaskScheduler.Default);
        await foreach ((Task due, byte[] data) in blocks.Reader.ReadAllAsync(_stop.Token))
        {
            await due;
            await to.GetStream().WriteAsync(data, _stop.Token);
        }
    }

    private async Task ReadAsync(
        TcpClient from, TimeSpan delay, StringBuilder request, ChannelWriter<(Task, byte[])> blocks)
    {
        byte[] buffer = new byte[1 << 16];
        bool isBlocked = false;
        while (await from.GetStream().ReadAsync(buffer, _stop.Token) is > 0 and var count)
        {
            if (request.Length == 0)
                request.Append(Encoding.ASCII.GetString(buffer, 0, Math.Min(count, 1000)));
            isBlocked |= count > 8000 && LosesLargeData?.Invoke(request.ToString()) == true;
            if (!isBlocked)
                blocks.TryWrite((Task.Delay(delay, _stop.Token), buffer[..count]));
        }
    }
}
