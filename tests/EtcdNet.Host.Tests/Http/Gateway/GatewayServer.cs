using System.Net;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Api.Gateway;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Serilog;

namespace EtcdNet.Host.Tests.Http.Gateway;

/// <summary>The gateway on loopback ports, in front of a Range and a Watch whose output the test writes.</summary>
internal sealed class GatewayServer : IAsyncDisposable
{
    private readonly TestCertificates _authority = new();
    private readonly X509Certificate2 _certificate;
    private readonly GrpcHost _host;
    private readonly HttpClient _client;

    private GatewayServer(Func<GrpcCall, Task> respond, ILogger log, TimeSpan closeTimeout)
    {
        GrpcMethod[] methods =
        [
            GrpcMethod.LargeUnary<RangeRequest, RangeResponse>(
                "/etcdserverpb.KV/Range", RangeRequest.Parser, async (_, call) =>
                {
                    await respond(call);
                    return null;
                }).At("/v3/kv/range"),
            GrpcMethod.Duplex<WatchRequest, WatchResponse>(
                "/etcdserverpb.Watch/Watch", WatchRequest.Parser, (_, call) => respond(call)).At("/v3/watch"),
        ];
        var gateway = new JsonGateway(methods, new(), log) { WebSocketCloseTimeout = closeTimeout };
        (string certificateFile, string keyFile) = _authority.Issue("server");
        _certificate = X509Certificate2.CreateFromPemFile(certificateFile, keyFile);
        var tls = new HttpsConnectionAdapterOptions { ServerCertificate = _certificate };
        _host = new GrpcHost(
            new GrpcServerOptions { ShutdownGrace = TimeSpan.Zero },
            [
                new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) },
                new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0), Tls = tls },
            ],
            methods, http => Memory.RunAsync(http, async () => { await gateway.TryHandleAsync(http); }));
        var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, _, _) => _certificate.Equals(shown);
        _client = new HttpClient(handler);
    }

    /// <summary>The budget of the gateway alone. It allows 1 MiB of unsplit JSON.</summary>
    public TestBudget Memory { get; } = new();

    public IPEndPoint Cleartext => (IPEndPoint)_host.BoundEndPoints[0];

    public static async Task<GatewayServer> StartAsync(
        Func<GrpcCall, Task> respond, ILogger? log = null, TimeSpan? closeTimeout = null)
    {
        var server = new GatewayServer(
            respond, log ?? Serilog.Core.Logger.None, closeTimeout ?? Timeout.InfiniteTimeSpan);
        await server._host.StartAsync();
        return server;
    }

    /// <summary>Posts a request and returns once the response headers have arrived.</summary>
    public async Task<HttpResponseMessage> PostAsync(string path, string version, string body = "{}")
    {
        // The gateway serves HTTP/2 only over TLS.
        string origin = version == "2.0" ? $"https://{_host.BoundEndPoints[1]}" : $"http://{Cleartext}";
        using var request = new HttpRequestMessage(HttpMethod.Post, origin + path)
        {
            Content = new StringContent(body),
            Version = Version.Parse(version),
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        return await _client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }

    /// <summary>Opens a WebSocket and sends an empty request.</summary>
    public async Task<ClientWebSocket> ConnectAsync(string path, bool isHttp2 = false)
    {
        var socket = new ClientWebSocket();
        socket.Options.HttpVersion = isHttp2 ? HttpVersion.Version20 : HttpVersion.Version11;
        socket.Options.HttpVersionPolicy = HttpVersionPolicy.RequestVersionExact;
        string origin = isHttp2 ? $"wss://{_host.BoundEndPoints[1]}" : $"ws://{Cleartext}";
        await socket.ConnectAsync(new Uri(origin + path), _client, CancellationToken.None);
        await socket.SendAsync("{}"u8.ToArray(), WebSocketMessageType.Text, true, CancellationToken.None);
        return socket;
    }

    public Task StopAsync() => _host.StopAsync();

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _host.DisposeAsync();
        _certificate.Dispose();
        _authority.Dispose();
    }
}
