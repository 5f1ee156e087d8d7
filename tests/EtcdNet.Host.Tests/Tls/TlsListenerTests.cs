using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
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

/// <summary>Real connections to a listener with TLS.</summary>
public sealed class TlsListenerTests : IDisposable
{
    private readonly TestCertificates _root = new();
    private readonly StringWriter _lines = new();
    private readonly ServerLog _log;
    private readonly ManualTimeProvider _time = new();
    private readonly ClientCertificates _callers = new(TimeProvider.System);

    public TlsListenerTests() => _log = ServerLog.ToWriter(_lines, LogEventLevel.Information);

    [Theory]
    [InlineData("1.1")]
    [InlineData("2.0")]
    public async Task A_caller_with_a_good_certificate_is_served_in_both_versions_of_http(string version)
    {
        TransportSecurity security = Security(demands: true);
        await using GrpcHost host = await StartAsync(security);
        Assert.Equal($"HTTP/{version.Replace(".0", "", StringComparison.Ordinal)} CN=alice", await AskAsync(host, Security(demands: true, "alice"), Version.Parse(version)));
    }

    [Fact]
    public async Task Who_is_refused_is_logged_with_the_certificate_and_the_reason()
    {
        string revoked = _root.Issue("bob").Certificate;
        TransportSecurity security = Security(demands: true, crl: _root.Revoke(revoked));
        await using GrpcHost host = await StartAsync(security);
        var bob = new TransportSecurity(Section("bob", ""), SslProtocols.None, null, _log.Logger);
        await Assert.ThrowsAnyAsync<HttpRequestException>(() => AskAsync(host, bob));
        await LoggedAsync("revoked\"");
        Assert.Contains("CN=bob", _lines.ToString(), StringComparison.Ordinal);
        await Assert.ThrowsAnyAsync<HttpRequestException>(() => AskAsync(host, new TransportSecurity(new TlsOptions { TrustedCaFile = _root.Authority }, SslProtocols.None, null, _log.Logger)));
        await LoggedAsync("tls: client didn't provide a certificate");
    }

    [Fact]
    public async Task Only_certificates_that_are_valid_or_have_merely_expired_are_recorded()
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        var expired = new CertificateWishes { From = now.AddMinutes(-20), To = now.AddMinutes(-10) };
        using var stranger = new TestCertificates();
        (string Certificate, string Key) revoked = _root.Issue("revoked", expired);
        (string Certificate, string Key)[] refused =
        [
            stranger.Issue("foreign"), stranger.Issue("foreign-expired", expired), revoked,
            _root.Issue("server-only", expired with { Purposes = [CertificateWishes.Server] }),
            _root.Issue("elsewhere", new CertificateWishes { Names = ["10.0.0.1"] }), _root.Issue("late", expired),
        ];
        await using GrpcHost host = await StartAsync(Security(demands: true, crl: _root.Revoke(revoked.Certificate)));
        foreach ((string certificate, string key) in refused)
        {
            TlsOptions files = Section("", "") with { CertFile = certificate, KeyFile = key };
            var caller = new TransportSecurity(files, SslProtocols.None, null, _log.Logger);
            await Assert.ThrowsAnyAsync<HttpRequestException>(() => AskAsync(host, caller));
        }
        await AskAsync(host, Security(demands: true, "alice"));
        Assert.Equal(
            ["CN=late 127.0.0.1 rejected", "CN=alice 127.0.0.1 valid"],
            _callers.Describe().Select(static seen => $"{seen.Subject} {seen.Address} {seen.State}"));
    }

    [Fact]
    public async Task A_server_is_refused_for_its_name_and_its_authority()
    {
        _root.Issue("server", new CertificateWishes { Names = ["10.0.0.1"] });
        await using GrpcHost host = await StartAsync(Security(demands: false, issue: false));
        HttpRequestException name = await Assert.ThrowsAsync<HttpRequestException>(() => AskAsync(host, Security(demands: true, "alice")));
        Assert.Contains(
            "x509: certificate is valid for 10.0.0.1, not 127.0.0.1 (CN=server",
            name.GetBaseException().Message,
            StringComparison.Ordinal);
        using var stranger = new TestCertificates();
        HttpRequestException authority = await Assert.ThrowsAsync<HttpRequestException>(
            () => AskAsync(host, new TransportSecurity(new TlsOptions { TrustedCaFile = stranger.Authority }, SslProtocols.None, null, _log.Logger)));
        Assert.Contains("signed by unknown authority", authority.GetBaseException().Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_handshake_that_stands_still_is_ended()
    {
        await using GrpcHost host = await StartAsync(Security(demands: true));
        using var silent = new TcpClient();
        await silent.ConnectAsync((IPEndPoint)host.BoundEndPoints[0]);
        while (_time.ActiveTimers == 0)
            await Task.Yield();
        _time.Advance(TlsListener.HandshakeTimeout);
        Assert.Equal(0, await silent.GetStream().ReadAsync(new byte[1]));
        await LoggedAsync("the handshake was not complete after 10 s");
    }

    [Fact]
    public async Task What_is_no_handshake_is_refused()
    {
        await using GrpcHost host = await StartAsync(Security(demands: true));
        using var plain = new HttpClient();
        await Assert.ThrowsAnyAsync<HttpRequestException>(() => plain.GetStringAsync(new Uri($"http://{host.BoundEndPoints[0]}/")));
        await LoggedAsync("tls: first record does not look like a TLS handshake");
    }

    public void Dispose()
    {
        _log.Dispose();
        _root.Dispose();
    }

    private TransportSecurity Security(bool demands, string name = "server", string crl = "", bool issue = true)
    {
        if (issue)
            _root.Issue(name);
        return new TransportSecurity(Section(name, crl) with { TrustedCaFile = demands ? _root.Authority : "" }, SslProtocols.Tls12 | SslProtocols.Tls13, null, _log.Logger);
    }

    private TlsOptions Section(string name, string crl) =>
        new() { CertFile = _root.At($"{name}.pem"), KeyFile = _root.At($"{name}.key"), TrustedCaFile = _root.Authority, CrlFile = crl };

    private async Task<GrpcHost> StartAsync(TransportSecurity security)
    {
        var listener = new TlsListener(
            security, comparesAddress: true, new RejectionLogger("rejected connection", _time, _log.Logger),
            new SystemResolver(), _time)
        {
            Callers = _callers,
        };
        var host = new GrpcHost(
            new GrpcServerOptions(),
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0), Secure = listener.Secure }],
            [],
            static context => context.Response.WriteAsync($"{context.Request.Protocol} {context.Connection.ClientCertificate?.Subject}"));
        await host.StartAsync();
        return host;
    }

    private static async Task<string> AskAsync(GrpcHost host, TransportSecurity caller, Version? version = null)
    {
        SocketsHttpHandler handler = BoundDialer.NewHandler(null, () =>
        {
            SslClientAuthenticationOptions tls = caller.ForServer();
            if (version?.Major == 2)
                tls.ApplicationProtocols = [SslApplicationProtocol.Http2];
            return tls;
        });
        using var http = new HttpClient(handler) { DefaultRequestVersion = version ?? HttpVersion.Version11, DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact };
        return await http.GetStringAsync(new Uri($"https://{host.BoundEndPoints[0]}/"));
    }

    private Task LoggedAsync(string text) =>
        Deadline.UntilAsync(() => Task.FromResult(_lines.ToString().Contains(text, StringComparison.Ordinal)), TimeSpan.FromSeconds(10), $"{text} in {_lines}");
}
