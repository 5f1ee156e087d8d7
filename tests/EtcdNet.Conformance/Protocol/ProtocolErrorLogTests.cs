using System.Net.Sockets;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Protocol;

/// <summary>An operator can find the client that causes HTTP/2 errors, and that client cannot fill the log.</summary>
public sealed class ProtocolErrorLogTests(ServerFixture fixture) : IClassFixture<ServerFixture>
{
    private const byte Headers = 1, Settings = 4, EndHeaders = 4;

    [Fact]
    public async Task Rejected_requests_and_closed_connections_are_logged_with_the_address_at_a_limited_rate()
    {
        ServerTarget.RequireEtcdNet();
        const int Requests = 2000;
        Uri url = fixture.Server.ClientUrl;
        using var client = new TcpClient(AddressFamily.InterNetwork);
        await client.ConnectAsync(url.Host, url.Port);
        NetworkStream stream = client.GetStream();
        Task reading = stream.CopyToAsync(Stream.Null);
        // POST http /, and a token that ends in a line break. The last block is not valid HPACK.
        byte[] request = [0x83, 0x86, 0x84, 0, 5, .. "token"u8, 7, .. "secret\n"u8];
        await stream.WriteAsync((byte[])
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(Settings, 0, 0, []),
            .. Enumerable.Range(0, Requests).SelectMany(i => Frame(Headers, EndHeaders, (2 * i) + 1, request)),
            .. Frame(Headers, EndHeaders, (2 * Requests) + 1, [0x80]),
        ]);

        await reading.WaitAsync(TimeSpan.FromSeconds(30));
        await Deadline.UntilAsync(
            () => Task.FromResult(Lines("closed connection after an HTTP/2 error").Length > 0),
            TimeSpan.FromSeconds(30), "the log line");

        string address = $"\"remote-addr\":\"{client.Client.LocalEndPoint}\"";
        string closed = Assert.Single(Lines("closed connection after an HTTP/2 error"));
        Assert.Contains(address, closed);
        Assert.Contains("a header block is malformed", closed);
        string[] rejected = Lines("rejected request after an HTTP/2 error");
        Assert.InRange(rejected.Length, 1, 50);
        Assert.Contains(address, rejected[0]);
        Assert.Contains("token", rejected[0]);
        Assert.DoesNotContain("secret", fixture.Server.Log);
    }

    private static byte[] Frame(byte type, byte flags, int stream, byte[] payload) =>
        [0, 0, (byte)payload.Length, type, flags, 0, 0, (byte)(stream >> 8), (byte)stream, .. payload];

    private string[] Lines(string message) => [.. fixture.Server.Log.Split('\n').Where(line => line.Contains(message))];
}
