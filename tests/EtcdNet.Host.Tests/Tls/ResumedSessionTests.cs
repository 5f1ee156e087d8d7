using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using EtcdNet.Configuration.Options;
using EtcdNet.Testing.Certificates;
using EtcdNet.Tls;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>A .NET client that tries to resume an earlier session is validated like any other client.</summary>
public sealed class ResumedSessionTests : IDisposable
{
    private const string SuiteOfGo = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
    private readonly TestCertificates _root = new("root");
    private readonly TestCertificates _middle;
    private readonly string _server;
    private readonly string _serverKey;
    private readonly string _caller;
    private readonly string _callerKey;

    public ResumedSessionTests()
    {
        _middle = new TestCertificates("middle", _root);
        (_server, _serverKey) = _root.Issue("server", new CertificateWishes { Names = ["localhost"] });
        (_caller, _callerKey) = _middle.Issue("alice");
    }

    /// <summary>.NET configures OpenSSL differently when cipher suites are set.</summary>
    public static TheoryData<SslProtocols, string> Connections => new()
    {
        { SslProtocols.Tls12, "" }, { SslProtocols.Tls13, "" }, { SslProtocols.Tls12, SuiteOfGo }, { SslProtocols.Tls13, SuiteOfGo },
    };

    [Fact]
    public async Task A_handshake_downloads_no_issuer()
    {
        using var web = new TcpListener(IPAddress.Loopback, 0);
        web.Start();
        var wishes = new CertificateWishes { Names = ["localhost"], AuthorityUrl = $"http://{web.LocalEndpoint}/ca" };
        (string certificate, string key) = _root.Issue("fetching", wishes);
        var options = new TlsOptions { CertFile = certificate, KeyFile = key, TrustedCaFile = _root.Authority };
        await using GrpcHost host = await StartAsync(options);
        string response = await AskAsync(host, SslProtocols.Tls13, Security(options));
        Assert.Contains("CN=fetching", response, StringComparison.Ordinal);
        Assert.False(web.Pending());
    }

    [Theory]
    [MemberData(nameof(Connections))]
    public async Task Intermediate_certificates_are_not_missing(SslProtocols version, string suite)
    {
        await using GrpcHost host = await StartAsync(suite);
        for (int i = 0; i < 3; i++)
            Assert.Contains("CN=alice", await AskAsync(host, version), StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Connections))]
    public async Task A_revocation_counts(SslProtocols version, string suite)
    {
        await using GrpcHost host = await StartAsync(suite);
        Assert.Contains("CN=alice", await AskAsync(host, version), StringComparison.Ordinal);
        _root.Revoke(_caller);
        Exception? refused = await Record.ExceptionAsync(async () => Assert.Empty(await AskAsync(host, version)));
        Assert.True(refused is null or IOException or AuthenticationException, refused?.ToString());
    }

    [Theory]
    [InlineData(SslProtocols.Tls12)]
    [InlineData(SslProtocols.Tls13)]
    public async Task A_session_of_a_listener_without_demands_does_not_open_one_that_demands_a_certificate(SslProtocols version)
    {
        await using GrpcHost open = await StartAsync(new TlsOptions { CertFile = _server, KeyFile = _serverKey });
        await using GrpcHost strict = await StartAsync("");
        TransportSecurity nobody = Security(new TlsOptions { TrustedCaFile = _root.Authority });
        for (int i = 0; i < 2; i++)
        {
            Assert.Contains("200 OK", await AskAsync(open, version, nobody), StringComparison.Ordinal);
            Exception? refused = await Record.ExceptionAsync(async () => Assert.Empty(await AskAsync(strict, version, nobody)));
            Assert.True(refused is null or IOException or AuthenticationException, refused?.ToString());
            Assert.Contains("CN=alice", await AskAsync(strict, version), StringComparison.Ordinal);
        }
    }

    public void Dispose()
    {
        _middle.Dispose();
        _root.Dispose();
    }

    private static TransportSecurity Security(TlsOptions options, string suite = "") =>
        new(options, SslProtocols.None, CipherSuites.Policy(suite.Length > 0 ? [suite] : [], Logger.None), Logger.None);

    private Task<GrpcHost> StartAsync(string suite) =>
        StartAsync(new TlsOptions { CertFile = _server, KeyFile = _serverKey, TrustedCaFile = _root.Authority, CrlFile = _root.Revoke() }, suite);

    private static async Task<GrpcHost> StartAsync(TlsOptions options, string suite = "")
    {
        var refusals = new RejectionLogger("rejected connection", TimeProvider.System, Logger.None);
        var listener = new TlsListener(Security(options, suite), comparesAddress: false, refusals, new SystemResolver(), TimeProvider.System);
        var host = new GrpcHost(
            new GrpcServerOptions(),
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0), Secure = listener.Secure }],
            [],
            static context => context.Response.WriteAsync(context.Connection.ClientCertificate?.Subject ?? ""));
        await host.StartAsync();
        return host;
    }

    /// <summary>Sends a request on a new connection, which resumes the previous session if possible.</summary>
    private async Task<string> AskAsync(GrpcHost host, SslProtocols version, TransportSecurity? caller = null)
    {
        caller ??= Security(new TlsOptions { CertFile = _caller, KeyFile = _callerKey, TrustedCaFile = _root.Authority });
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(host.BoundEndPoints[0]);
        await using var connection = new NetworkStream(socket, ownsSocket: true);
        await using var tls = new SslStream(connection);
        SslClientAuthenticationOptions options = caller.ForServer();
        (options.TargetHost, options.AllowTlsResume, options.EnabledSslProtocols) = ("localhost", true, version);
        await tls.AuthenticateAsClientAsync(options);
        await tls.WriteAsync("GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"u8.ToArray());
        using var reader = new StreamReader(tls, Encoding.ASCII);
        return await reader.ReadToEndAsync();
    }
}
