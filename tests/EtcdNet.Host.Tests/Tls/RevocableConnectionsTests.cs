using System.Net;
using System.Security.Authentication;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using EtcdNet.Peer.Transport;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>A changed revocation list closes the connections that it rejects, and no others.</summary>
public sealed class RevocableConnectionsTests : IDisposable
{
    private const string Closed = "closed connection with a revoked certificate";

    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    private readonly TestCertificates _root = new();
    private readonly StringWriter _lines = new();
    private readonly ServerLog _log;
    private readonly ManualTimeProvider _time = new();
    private readonly string _list;

    public RevocableConnectionsTests() =>
        (_log, _list) = (ServerLog.ToWriter(_lines, LogEventLevel.Information), _root.Revoke());

    [Fact]
    public async Task A_listener_closes_the_connection_of_a_revoked_certificate_or_intermediate()
    {
        using var middle = new TestCertificates("middle", _root);
        await using GrpcHost host = await StartAsync(Security(_root, "server", _list));
        using var alice = await Echo.OpenAsync(host, Security(_root, "alice"));
        using var bob = await Echo.OpenAsync(host, Security(_root, "bob"));
        using var carol = await Echo.OpenAsync(host, Security(middle, "carol"));

        string complete = await File.ReadAllTextAsync(middle.Revoke(_root.At("bob.pem")));
        foreach (string? partial in (string?[])["", complete[..^10], $"{complete}\n{complete[..100]}", null])
        {
            if (partial is null)
                File.Delete(_list);
            else
                TestCertificates.Replace(_list, partial);
            _time.Advance(RevocableConnections.CheckInterval);
            Assert.True(await bob.WorksAsync());
        }

        _root.Revoke(_root.At("bob.pem"), middle.Authority);
        _time.Advance(RevocableConnections.CheckInterval);
        await bob.Ended.WaitAsync(s_limit);
        await carol.Ended.WaitAsync(s_limit);
        Assert.True(await alice.WorksAsync());
        await LoggedAsync("CN=bob");
        await LoggedAsync(middle.Certificate.SerialNumber);
        Assert.DoesNotContain("CN=alice", _lines.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_dialer_closes_its_connection_to_a_revoked_server()
    {
        await using GrpcHost good = await StartAsync(Security(_root, "good"));
        await using GrpcHost bad = await StartAsync(Security(_root, "bad"));
        TransportSecurity caller = Security(_root, "caller", _list);
        using var kept = await Echo.OpenAsync(good, caller, hasReaderThread: true);
        using var streaming = await Echo.OpenAsync(bad, caller, hasReaderThread: true);
        using var plain = await Echo.OpenAsync(bad, caller);

        _root.Revoke(_root.At("bad.pem"));
        _time.Advance(RevocableConnections.CheckInterval);
        await streaming.Ended.WaitAsync(s_limit);
        await plain.Ended.WaitAsync(s_limit);
        Assert.True(await kept.WorksAsync());
        await LoggedAsync(Closed);
    }

    [Fact]
    public async Task Nothing_is_kept_of_a_connection_that_has_ended()
    {
        await using GrpcHost host = await StartAsync(Security(_root, "server", _list));
        using (await Echo.OpenAsync(host, Security(_root, "alice", _list)))
            Assert.Equal(2, _time.ActiveTimers);
        await Deadline.UntilAsync(() =>
        {
            _time.Advance(RevocableConnections.CheckInterval);
            return Task.FromResult(_time.ActiveTimers == 0);
        }, s_limit);
    }

    public void Dispose()
    {
        _log.Dispose();
        _root.Dispose();
    }

    private TransportSecurity Security(TestCertificates issuer, string name, string list = "")
    {
        (string certificate, string key) = issuer.Issue(name);
        var options = new TlsOptions
        { CertFile = certificate, KeyFile = key, TrustedCaFile = _root.Authority, CrlFile = list };
        return new TransportSecurity(options, SslProtocols.None, null, _log.Logger, time: _time);
    }

    private async Task<GrpcHost> StartAsync(TransportSecurity security)
    {
        var refusals = new RejectionLogger("rejected connection", TimeProvider.System, _log.Logger);
        var listener = new TlsListener(security, false, refusals, new SystemResolver(), TimeProvider.System);
        var host = new GrpcHost(
            new GrpcServerOptions(),
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0), Secure = listener.Secure }], [],
            static async context =>
            {
                await context.Response.WriteAsync(context.Connection.Id);
                if (context.Request.Path == "/stream")
                    await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted);
            });
        await host.StartAsync();
        return host;
    }

    private Task LoggedAsync(string text) => Deadline.UntilAsync(
        () => Task.FromResult(_lines.ToString().Contains(text, StringComparison.Ordinal)), s_limit);

    /// <summary>Two connections: one with a response that never ends, and one whose responses name it.</summary>
    private sealed class Echo(HttpClient http, HttpResponseMessage stream, string id) : IDisposable
    {
        /// <summary>Completes when the endless response is cut off.</summary>
        public Task Ended { get; } =
            Assert.ThrowsAnyAsync<HttpRequestException>(() => stream.Content.CopyToAsync(Stream.Null));

        public static async Task<Echo> OpenAsync(GrpcHost host, TransportSecurity caller, bool hasReaderThread = false)
        {
            SocketsHttpHandler handler = BoundDialer.NewHandler(
                null, () => caller.ForServer(),
                hasReaderThread ? static socket => new ReaderThreadStream(socket, "test") : null);
            var http = new HttpClient(handler) { BaseAddress = new Uri($"https://{host.BoundEndPoints[0]}/") };
            HttpResponseMessage stream =
                await http.GetAsync(new Uri("stream", UriKind.Relative), HttpCompletionOption.ResponseHeadersRead);
            return new Echo(http, stream, await http.GetStringAsync(http.BaseAddress));
        }

        public async Task<bool> WorksAsync() => await http.GetStringAsync(http.BaseAddress) == id && !Ended.IsCompleted;

        public void Dispose()
        {
            stream.Dispose();
            http.Dispose();
        }
    }
}
