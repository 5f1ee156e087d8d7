using System.Net;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Epoll.Sockets;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>
/// Tests outgoing connections on a socket loop, used in the way that .NET's HTTP client uses streams.
/// </summary>
public sealed class SocketStreamsTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData(3000, 40)]
    [InlineData(500, 20_000)]
    [InlineData(50, 300_000)]
    public async Task A_long_answer_comes_whole_however_it_is_cut(int chunks, int longest)
    {
        using var streams = new SocketStreams("streams");
        using Socket listener = ListenSocket.Open(new IPEndPoint(IPAddress.Loopback, 0), reusePort: false);
        listener.Listen();
        Task<long> sending = SendAsync(listener, new Random(chunks), chunks, longest);
        using var client = new HttpClient(new SocketsHttpHandler
        {
            ConnectCallback = async (_, cancellation) =>
            {
                var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
                await socket.ConnectAsync(listener.LocalEndPoint!, cancellation);
                return streams.Open(socket);
            },
        });
        using HttpResponseMessage answer = await client.GetAsync(new Uri("http://member/"), HttpCompletionOption.ResponseHeadersRead).WaitAsync(s_limit);
        long read = await CountAsync(await answer.Content.ReadAsStreamAsync()).WaitAsync(s_limit);
        Assert.Equal(await sending, read);
    }

    /// <summary>Sends a counting byte sequence in chunks of random length, split at random.</summary>
    private static async Task<long> SendAsync(Socket listener, Random random, int chunks, int longest)
    {
        using Socket socket = await listener.AcceptAsync();
        socket.NoDelay = true;
        await socket.ReceiveAsync(new byte[4096]);
        await socket.SendAsync("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"u8.ToArray());
        long sent = 0;
        for (int i = 0; i < chunks; i++)
        {
            byte[] data = new byte[random.Next(1, longest)];
            for (int at = 0; at < data.Length; at++)
                data[at] = (byte)(sent++ % 251);
            byte[] chunk = [.. Encoding.ASCII.GetBytes($"{data.Length:X}\r\n"), .. data, .. "\r\n"u8];
            int cut = random.Next(chunk.Length);
            await socket.SendAsync(chunk.AsMemory(0, cut));
            await socket.SendAsync(chunk.AsMemory(cut));
        }
        await socket.SendAsync("0\r\n\r\n"u8.ToArray());
        return sent;
    }

    private static async Task<long> CountAsync(Stream stream)
    {
        byte[] buffer = new byte[64 << 10];
        long read = 0;
        while (await stream.ReadAsync(buffer).ConfigureAwait(false) is > 0 and var count)
        {
            for (int at = 0; at < count; at++)
                Assert.Equal((byte)(read++ % 251), buffer[at]);
        }
        return read;
    }
}
