using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Net;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace EtcdNet.Transport.Tests;

/// <summary>
/// Checks that a fallback handler for non-gRPC HTTP/2 requests sees the same behaviour as on Kestrel.
/// </summary>
public sealed class WebTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(70)]
    [InlineData(65_535)]
    public async Task An_answer_in_pieces_arrives_as_it_was_written(int window)
    {
        byte[] text = Encoding.ASCII.GetBytes(string.Concat(Enumerable.Range(0, 2000).Select(static i => $"{i},")));
        await using var host = await StartAsync(async context =>
        {
            foreach (byte[] piece in text.Chunk(100))
                await context.Response.Body.WriteAsync(piece);
        });
        using var client = await ConnectAsync(host, window);
        await client.SendAsync(Get(1, "/"));
        var body = new ArrayBufferWriter<byte>();
        while (await client.ReadAsync(Frame.Data, Frame.Headers, Frame.Reset) is { } frame)
        {
            Assert.NotEqual(Frame.Reset, frame.Type);
            if (frame.Type == Frame.Data)
                body.Write(frame.Payload);
            if ((frame.Flags & Frame.EndStream) != 0)
                break;
            await client.SendAsync(new Frame(Frame.WindowUpdate, 0, 1, Number(61)));
        }
        Assert.Equal(Encoding.ASCII.GetString(text), Encoding.ASCII.GetString(body.WrittenSpan));
    }

    /// <summary>
    /// A read that is still pending when its handler returns must not receive the next request's body.
    /// </summary>
    [Fact]
    public async Task A_read_that_was_left_behind_gets_nothing_of_the_next_request()
    {
        Task<ReadResult>? left = null;
        await using var host = await StartAsync(async context =>
        {
            if (context.Request.Path == "/leave")
                left = context.Request.BodyReader.ReadAsync().AsTask();
            else
                await context.Request.BodyReader.CopyToAsync(context.Response.BodyWriter);
        });
        using var client = await ConnectAsync(host);
        for (int stream = 1; stream < 41; stream += 4)
        {
            await client.SendAsync(Get(stream, "/leave") with { Flags = Frame.EndHeaders });
            Assert.Equal(stream, (await client.ReadAsync(Frame.Reset))?.Stream);
            Assert.Equal(0, (await left!.InTimeAsync()).Buffer.Length);
            await client.SendAsync(Get(stream + 2, "/") with { Flags = Frame.EndHeaders });
            await client.SendAsync(new Frame(Frame.Data, Frame.EndStream, stream + 2, "secret"u8.ToArray()));
            Frame? echo;
            do
            {
                echo = await client.ReadAsync(Frame.Data);
            }
            while (echo is { Payload: [] });
            Assert.Equal((stream + 2, "secret"), (echo!.Stream, Encoding.ASCII.GetString(echo.Payload)));
        }
    }

    [Theory]
    [InlineData("HEAD", 200)]
    [InlineData("GET", 204)]
    [InlineData("GET", 304)]
    public async Task Where_there_can_be_no_body_there_is_none(string method, int status)
    {
        await using var host = await StartAsync(async context =>
        {
            context.Response.StatusCode = status;
            await context.Response.WriteAsync("a body");
            await context.Response.WriteAsync(" in two parts");
        });
        using var http = Client();
        using var request = new HttpRequestMessage(new HttpMethod(method), new Uri($"https://localhost:{Port(host)}/"));
        using HttpResponseMessage answer = await http.SendAsync(request);
        Assert.Equal((status, ""), ((int)answer.StatusCode, await answer.Content.ReadAsStringAsync()));
        using var client = await ConnectAsync(host);
        await client.SendAsync(Get(1, "/", method));
        // Kestrel fails the handler's write and resets the stream.
        while (await client.ReadAsync(Frame.Data, Frame.Headers, Frame.Reset) is { Type: not Frame.Reset } frame)
        {
            Assert.True(frame.Type == Frame.Headers || frame.Payload.Length == 0);
            if ((frame.Flags & Frame.EndStream) != 0)
                break;
        }
    }

    [Fact]
    public async Task A_handler_that_fails_first_sends_none_of_its_headers()
    {
        await using var host = await StartAsync(static context =>
        {
            context.Response.Headers["secret"] = "a";
            context.Response.BodyWriter.Write("half of an ans"u8);
            throw new InvalidOperationException("failed");
        });
        using var http = Client();
        using HttpResponseMessage answer = await http.GetAsync(new Uri($"https://localhost:{Port(host)}/"));
        Assert.Equal(
            (HttpStatusCode.InternalServerError, false), (answer.StatusCode, answer.Headers.Contains("secret")));
    }

    /// <summary>Callbacks run in reverse order, even if the handler or another callback fails.</summary>
    [Theory]
    [InlineData("/", "starting 2, starting 1, completed 2, completed 1")]
    [InlineData("/fails", "completed 2, completed 1")]
    [InlineData("/fails/later", "starting 2, starting 1, completed 2, completed 1")]
    public async Task Who_asked_for_it_is_told_of_the_beginning_and_the_end(string path, string expected)
    {
        var told = new ConcurrentQueue<string>();
        await using var host = await StartAsync(async context =>
        {
            foreach (int i in new[] { 1, 2 })
            {
                context.Response.OnStarting(() => Note($"starting {i}"));
                context.Response.OnCompleted(() => Note($"completed {i}"));
                context.Response.OnCompleted(static () => throw new InvalidOperationException("of no matter"));
            }
            if (path == "/fails")
                throw new InvalidOperationException("failed");
            await context.Response.WriteAsync("x");
            if (path != "/")
                throw new InvalidOperationException("failed");
        });
        using var client = await ConnectAsync(host);
        await client.SendAsync(Get(1, path));
        Frame? last;
        do
            last = await client.ReadAsync(Frame.Headers, Frame.Data, Frame.Reset);
        while (last!.Type != Frame.Reset && (last.Flags & Frame.EndStream) == 0);
        Assert.Equal(path == "/fails/later", last.Type == Frame.Reset);
        await Eventually.TrueAsync(() => string.Join(", ", told) == expected, expected);

        Task Note(string what)
        {
            told.Enqueue(what);
            return Task.CompletedTask;
        }
    }

    /// <summary>
    /// The response and the handler may finish in either order. If one is not counted, the connection never closes.
    /// </summary>
    [Fact]
    public async Task A_handler_may_go_on_after_its_answer()
    {
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var host = await StartAsync(async context =>
        {
            await context.Response.WriteAsync("an answer");
            await context.Response.CompleteAsync();
            await gate.Task;
            await context.Response.Body.FlushAsync();
        });
        using var client = await ConnectAsync(host, window: 0);
        await client.SendAsync(Get(1, "/"));
        Assert.NotNull(await client.ReadAsync(Frame.Headers));
        await client.SendAsync(new Frame(Frame.Settings, 0, 0, [0, 4, 0, 0, 1, 0]));
        gate.SetResult();
        Assert.Equal("an answer", Encoding.ASCII.GetString((await client.ReadAsync(Frame.Data))!.Payload));
        await host.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(30));
    }

    /// <summary>An exception from a cancellation callback is logged and does not crash the process.</summary>
    [Fact]
    public async Task A_client_that_leaves_ends_the_request_and_nothing_else()
    {
        var left = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var host = await StartAsync(async context =>
        {
            if (context.Request.Path != "/wait")
                return;
            context.RequestAborted.Register(left.SetResult);
            context.RequestAborted.Register(static () => throw new InvalidOperationException("of no matter"));
            await context.Response.BodyWriter.FlushAsync();
            await left.Task;
        });
        using var client = await ConnectAsync(host);
        await client.SendAsync(Get(1, "/wait"));
        Assert.Equal(1, (await client.ReadAsync(Frame.Headers))?.Stream);
        await client.SendAsync(new Frame(Frame.Reset, 0, 1, [0, 0, 0, 8]));
        await left.Task.WaitAsync(TimeSpan.FromSeconds(30));
        await client.SendAsync(Get(3, "/"));
        Assert.Equal(3, (await client.ReadAsync(Frame.Headers))?.Stream);
    }

    /// <summary>Shutdown begins while the reader waits for the rest of a request.</summary>
    [Fact]
    public async Task A_stopping_host_takes_the_rest_of_a_request()
    {
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var host = await StartAsync(async context =>
        {
            begun.SetResult();
            await context.Request.BodyReader.CopyToAsync(context.Response.BodyWriter);
        });
        using var client = await ConnectAsync(host);
        await client.SendAsync(Get(1, "/") with { Flags = Frame.EndHeaders });
        await begun.Task.WaitAsync(TimeSpan.FromSeconds(30));
        Task stopping = host.StopAsync();
        Assert.NotNull(await client.ReadAsync(Frame.GoAway));
        await client.SendAsync(new Frame(Frame.Data, Frame.EndStream, 1, "the rest"u8.ToArray()));
        Assert.Equal("the rest", Encoding.ASCII.GetString((await client.ReadAsync(Frame.Data))!.Payload));
        await stopping.WaitAsync(TimeSpan.FromSeconds(30));
        await host.DisposeAsync();
    }

    private static Frame Get(int stream, string path, string method = "GET") => new(
        Frame.Headers, Frame.EndHeaders | Frame.EndStream, stream,
        [0x02, .. RawHttp2.PlainString(method), 0x87, 0x04, .. RawHttp2.PlainString(path), 0x01, .. RawHttp2.PlainString("localhost")]);

    private static int Port(GrpcHost host) => ((IPEndPoint)host.BoundEndPoints[0]).Port;

    private static HttpClient Client()
    {
        var handler = new SocketsHttpHandler();
        handler.SslOptions.RemoteCertificateValidationCallback = static (_, certificate, _, _) => TestCertificate.IsServer(certificate);
        return new HttpClient(handler) { DefaultRequestVersion = HttpVersion.Version20, DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact };
    }

    private static byte[] Number(int number)
    {
        byte[] bytes = new byte[4];
        BinaryPrimitives.WriteInt32BigEndian(bytes, number);
        return bytes;
    }

    private static async Task<RawHttp2> ConnectAsync(GrpcHost host, int window = 65_535)
    {
        RawHttp2 client = await RawHttp2.ConnectAsync(Port(host), tls: true);
        await client.SendAsync(new Frame(Frame.Settings, 0, 0, [0, 4, .. Number(window)]));
        return client;
    }

    private static async Task<GrpcHost> StartAsync(RequestDelegate fallback)
    {
        var endpoint = new GrpcEndpoint
        {
            Address = new IPEndPoint(IPAddress.Loopback, 0),
            Tls = new HttpsConnectionAdapterOptions { ServerCertificate = TestCertificate.Server },
        };
        var host = new GrpcHost(new GrpcServerOptions(), [endpoint], [], fallback);
        await host.StartAsync();
        return host;
    }
}
