using System.Buffers;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using EtcdNet.Api.Gateway;
using EtcdNet.Memory;
using EtcdNet.Observability;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Transport;
using Google.Protobuf;
using Grpc.Core;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Http.Gateway;

/// <summary>The gateway streams large responses and never ends a partial one as if it were complete.</summary>
public sealed class LargeResponseTests
{
    private const string Range = "/v3/kv/range";
    private const string Watch = "/v3/watch";
    private const string Cause = "the revision has been compacted";
    private const string Error = $$"""{"code":11,"message":"{{Cause}}"}""";
    private const int ValueBytes = 10_000;
    private const int LargeCount = 400;

    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private readonly TaskCompletionSource _clientHasRead = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static TheoryData<string, string> Streamed => new()
    {
        { Range, "1.1" }, { Range, "2.0" }, { Watch, "1.1" }, { Watch, "2.0" },
    };

    [Theory]
    [MemberData(nameof(Streamed))]
    public async Task A_large_response_is_sent_while_it_is_produced(string path, string version)
    {
        IMessage message = Message(path, LargeCount);
        await using GatewayServer server = await GatewayServer.StartAsync(
            call => WriteAsync(call, message, halfway: () => _clientHasRead.Task));
        using HttpResponseMessage response = await server.PostAsync(path, version).WaitAsync(s_limit);
        _clientHasRead.SetResult();
        Assert.Equal(Json(message), await response.Content.ReadAsStringAsync().WaitAsync(s_limit));
    }

    [Theory]
    [MemberData(nameof(Streamed))]
    public async Task A_failure_after_the_first_part_aborts_the_body_and_is_logged(string path, string version)
    {
        using var lines = new StringWriter();
        using var log = ServerLog.ToWriter(lines, LogEventLevel.Information);
        await using GatewayServer server = await GatewayServer.StartAsync(
            call => WriteAsync(call, Message(path, LargeCount), FailAfterClientHasReadAsync), log.Logger);
        using HttpResponseMessage response = await server.PostAsync(path, version).WaitAsync(s_limit);
        _clientHasRead.SetResult();
        await Assert.ThrowsAsync<HttpRequestException>(() => response.Content.ReadAsStringAsync().WaitAsync(s_limit));
        Assert.Contains($"gateway response\",\"error\":\"{Cause}\"", lines.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Streamed))]
    public async Task A_shutdown_in_the_middle_of_a_message_aborts_the_body(string path, string version)
    {
        await using GatewayServer server = await GatewayServer.StartAsync(
            call => WriteAsync(
                call, Message(path, LargeCount), () => _clientHasRead.Task.WaitAsync(call.Cancellation)));
        using HttpResponseMessage response = await server.PostAsync(path, version).WaitAsync(s_limit);
        await server.StopAsync().WaitAsync(s_limit);
        await Assert.ThrowsAsync<HttpRequestException>(() => response.Content.ReadAsStringAsync().WaitAsync(s_limit));
    }

    [Theory]
    [MemberData(nameof(Streamed))]
    [InlineData(Range, "1.0")]
    public async Task A_failure_before_the_first_part_is_a_json_error(string path, string version)
    {
        _clientHasRead.SetResult();
        await using GatewayServer server = await GatewayServer.StartAsync(
            call => WriteAsync(call, Message(path, count: 10), FailAfterClientHasReadAsync));
        using HttpResponseMessage response = await server.PostAsync(path, version).WaitAsync(s_limit);
        Assert.Equal(HttpStatusCode.BadRequest, response.StatusCode);
        Assert.Equal(path == Range ? Error : $"{{\"error\":{Error}}}\n", await response.Content.ReadAsStringAsync());
    }

    [Theory]
    [MemberData(nameof(Streamed))]
    public async Task A_large_value_needs_only_a_small_buffer_when_the_budget_is_full(string path, string version)
    {
        IMessage message = Message(path, count: 1, valueBytes: 300_001);
        await using GatewayServer server = await GatewayServer.StartAsync(
            call => WriteAsync(call, message, halfway: () => _clientHasRead.Task));
        server.Memory.Fill();
        using HttpResponseMessage response = await server.PostAsync(path, version).WaitAsync(s_limit);
        Assert.InRange(server.Memory.Budget.Reserved - server.Memory.Budget.DataBytes, 1, 64 << 10);
        _clientHasRead.SetResult();
        Assert.Equal(Json(message), await response.Content.ReadAsStringAsync().WaitAsync(s_limit));
    }

    [Fact]
    public async Task A_malformed_message_in_a_stream_ends_it_with_an_error_line()
    {
        IMessage first = Message(Watch, count: 1);
        await using GatewayServer server = await GatewayServer.StartAsync(async call =>
        {
            await call.Output.WriteAsync(first, call.Cancellation);
            await call.Output.BeginAsync(1);
            call.Output.Write<byte>([0xFF]);
        });
        using HttpResponseMessage response = await server.PostAsync(Watch, "1.1").WaitAsync(s_limit);
        string body = await response.Content.ReadAsStringAsync().WaitAsync(s_limit);
        Assert.StartsWith(Json(first) + """{"error":{"code":13,""", body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_that_stops_reading_and_disconnects_releases_the_handler()
    {
        var ended = new TaskCompletionSource<long>();
        await using GatewayServer server = await GatewayServer.StartAsync(async call =>
        {
            byte[] pair = Message(Range, count: 1).ToByteArray();
            await call.Output.BeginAsync(pair.Length * 100_000L);
            try
            {
                while (call.Output.Missing > 0)
                {
                    call.Output.Write(pair);
                    await call.Output.FlushAsync(call.Cancellation);
                }
            }
            finally
            {
                ended.SetResult(call.Output.Missing);
            }
        });
        (await server.PostAsync(Range, "1.1").WaitAsync(s_limit)).Dispose();
        Assert.True(await ended.Task.WaitAsync(s_limit) > 900_000_000, "the handler ran far ahead of the client");
    }

    [Fact]
    public async Task Http_1_0_gets_a_content_length_or_an_error()
    {
        IMessage message = Message(Range, count: 50);
        await using GatewayServer server = await GatewayServer.StartAsync(call => WriteAsync(call, message));
        using HttpResponseMessage fits = await server.PostAsync(Range, "1.0").WaitAsync(s_limit);
        Assert.Equal(Json(message).Length, fits.Content.Headers.ContentLength);
        Assert.Equal(Json(message), await fits.Content.ReadAsStringAsync());

        message = Message(Range, LargeCount);
        using HttpResponseMessage large = await server.PostAsync(Range, "1.0").WaitAsync(s_limit);
        Assert.Equal(HttpStatusCode.TooManyRequests, large.StatusCode);
        Assert.Contains("too large for HTTP/1.0", await large.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("1.1")]
    [InlineData("2.0")]
    public async Task A_response_below_the_limit_has_a_content_length(string version)
    {
        IMessage message = Message(Range, count: 50);
        await using GatewayServer server = await GatewayServer.StartAsync(call => WriteAsync(call, message));
        using HttpResponseMessage response = await server.PostAsync(Range, version).WaitAsync(s_limit);
        Assert.Equal(Json(message).Length, response.Content.Headers.ContentLength);
        Assert.Equal(Json(message), await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task A_response_is_sent_in_parts_while_half_of_the_budget_is_in_use()
    {
        IMessage message = Message(Range, count: 50);
        await using GatewayServer server = await GatewayServer.StartAsync(call => WriteAsync(call, message));
        new MemoryReservation(server.Memory.Budget.Internal).Charge(server.Memory.Budget.DataBytes / 2);
        using HttpResponseMessage response = await server.PostAsync(Range, "1.1").WaitAsync(s_limit);
        Assert.True(response.Headers.TransferEncodingChunked);
        Assert.Equal(Json(message), await response.Content.ReadAsStringAsync());
    }

    [Theory]
    [InlineData(Range, 3)]
    [InlineData(Range, 50)]
    [InlineData(Watch, 3)]
    [InlineData(Watch, 50)]
    public async Task A_websocket_message_below_the_limit_is_one_frame(string path, int count)
    {
        IMessage message = Message(path, count);
        await using GatewayServer server = await GatewayServer.StartAsync(
            call => WriteAsync(call, message), closeTimeout: TimeSpan.FromMilliseconds(1));
        using var client = new TcpClient();
        await client.ConnectAsync(server.Cleartext);
        string upgrade = $"GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            + $"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {Convert.ToBase64String(new byte[16])}\r\n\r\n";
        await client.GetStream().WriteAsync(Encoding.Latin1.GetBytes(upgrade + "\u0081\u0082\0\0\0\0{}"));
        using var reader = new StreamReader(client.GetStream(), Encoding.Latin1);
        string frames = (await reader.ReadToEndAsync().WaitAsync(s_limit)).Split("\r\n\r\n", 2)[1];
        Assert.Equal('\u0081', frames[0]);
        Assert.StartsWith(Json(message).TrimEnd('\n'), frames[(frames[1] == 126 ? 4 : 10)..], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_line_below_the_limit_is_one_http_1_1_chunk()
    {
        IMessage message = Message(Watch, count: 50);
        await using GatewayServer server = await GatewayServer.StartAsync(call => WriteAsync(call, message));
        using var client = new TcpClient();
        await client.ConnectAsync(server.Cleartext);
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(
            $"POST {Watch} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{{}}"));
        using var reader = new StreamReader(client.GetStream());
        string line = Json(message), size = line.Length.ToString("x", CultureInfo.InvariantCulture);
        string received = await reader.ReadToEndAsync().WaitAsync(s_limit);
        Assert.EndsWith($"\r\n\r\n{size}\r\n{line}\r\n0\r\n\r\n", received, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Range, false)]
    [InlineData(Range, true)]
    [InlineData(Watch, false)]
    [InlineData(Watch, true)]
    public async Task A_websocket_message_ends_only_if_it_is_complete(string path, bool fails)
    {
        IMessage message = Message(path, LargeCount);
        await using GatewayServer server = await GatewayServer.StartAsync(
            call => WriteAsync(call, message, fails ? FailAfterClientHasReadAsync : () => _clientHasRead.Task));
        using ClientWebSocket socket = await server.ConnectAsync(path).WaitAsync(s_limit);
        var text = new StringBuilder();
        var messages = new List<string>();
        byte[] buffer = new byte[64 << 10];
        while (await socket.ReceiveAsync(buffer, CancellationToken.None).WaitAsync(s_limit)
            is { MessageType: WebSocketMessageType.Text } frame)
        {
            _clientHasRead.TrySetResult();
            text.Append(Encoding.UTF8.GetString(buffer, 0, frame.Count));
            if (frame.EndOfMessage)
                messages.Add(text.ToString());
        }
        Assert.Equal(fails ? [] : [Json(message).TrimEnd('\n')], messages);
        Assert.Equal(
            fails ? (WebSocketCloseStatus.InternalServerError, Cause) : (WebSocketCloseStatus.NormalClosure, ""),
            (socket.CloseStatus!.Value, socket.CloseStatusDescription));
    }

    private static IMessage Message(string path, int count, int valueBytes = ValueBytes)
    {
        IEnumerable<KeyValue> pairs = Enumerable.Range(1, count).Select(
            i => new KeyValue { Version = i, Value = ByteString.CopyFrom(new byte[valueBytes]) });
        return path == Range
            ? new RangeResponse { Kvs = { pairs } }
            : new WatchResponse { WatchId = 1, Events = { pairs.Select(static pair => new Event { Kv = pair }) } };
    }

    private static string Json(IMessage message)
    {
        using var buffer = new PooledBuffer();
        new JsonMessageWriter(buffer, escapeHtml: false).Write(
            message.ToByteArray(), JsonMessageSchema.Of(message.Descriptor));
        string json = Encoding.UTF8.GetString(buffer.Written.Span);
        return message is WatchResponse ? $"{{\"result\":{json}}}\n" : json;
    }

    /// <summary>Writes a message in two halves, and awaits <paramref name="halfway"/> between them.</summary>
    private static async Task WriteAsync(GrpcCall call, IMessage message, Func<Task>? halfway = null)
    {
        byte[] encoded = message.ToByteArray();
        await call.Output.BeginAsync(encoded.Length);
        call.Output.Write(encoded.AsSpan(0, encoded.Length / 2));
        await call.Output.FlushAsync(call.Cancellation);
        await (halfway?.Invoke() ?? Task.CompletedTask);
        call.Output.Write(encoded.AsSpan(encoded.Length / 2));
        await call.Output.FlushAsync(call.Cancellation);
    }

    private async Task FailAfterClientHasReadAsync()
    {
        await _clientHasRead.Task;
        throw new RpcException(new Status(StatusCode.OutOfRange, Cause));
    }
}
