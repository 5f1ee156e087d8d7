using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>
/// No session outlives its CA or a revocation. The other end is the <c>openssl</c> command, which reports whether a
/// session was resumed. Control cases show that it does resume when that is allowed.
/// </summary>
public sealed class OpenSslResumptionTests : IDisposable
{
    private const string Served = "the request was served";
    private const string Resumed = "Reused, TLS";

    private readonly TestCertificates _root = new("root");
    private readonly TestCertificates _removable = new("removable");
    private readonly (string Certificate, string Key) _own;
    private readonly (string Certificate, string Key) _other;
    private readonly string _trusted;
    private readonly string _crl;

    public OpenSslResumptionTests()
    {
        (_own, _other) = (_root.Issue("member"), _removable.Issue("other"));
        (_trusted, _crl) = (_root.At("trusted.pem"), _removable.Revoke());
        File.WriteAllLines(_trusted, [File.ReadAllText(_root.Authority), File.ReadAllText(_removable.Authority)]);
    }

    public enum Change
    {
        RemoveCa,
        Revoke,
    }

    public static TheoryData<string, Change> Cases => new()
    {
        { "-tls1_2", Change.RemoveCa }, { "-tls1_2", Change.Revoke },
        { "-tls1_3", Change.RemoveCa }, { "-tls1_3", Change.Revoke },
    };

    [Theory]
    [InlineData("-tls1_2")]
    [InlineData("-tls1_3")]
    public async Task A_port_without_client_certificates_resumes_sessions(string version)
    {
        await using GrpcHost host = await ListenAsync(isPeer: false, requiresCertificates: false);
        Assert.DoesNotContain(Resumed, await RequestAsync(host, version));
        Assert.Contains(Resumed, await RequestAsync(host, version));
    }

    [Theory]
    [MemberData(nameof(Cases))]
    public Task The_client_port_validates_every_connection(string version, Change change) =>
        AssertValidatesAsync(isPeer: false, version, change);

    [Theory]
    [MemberData(nameof(Cases))]
    public Task The_peer_port_validates_every_connection(string version, Change change) =>
        AssertValidatesAsync(isPeer: true, version, change);

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task Connections_to_peers_validate_the_server_every_time(string version, Change change)
    {
        int port = FreePorts.Take(1)[0];
        await using var server = Command.Start(
            "openssl",
            ["s_server", "-accept", $"127.0.0.1:{port}", "-www", version, "-cert", _other.Certificate,
                "-key", _other.Key]);
        string line;
        do
            line = await server.ReadLineAsync();
        while (line != "ACCEPT");
        MemberTls tls = Load(requiresCertificates: true);
        SslClientAuthenticationOptions control = tls.ForPeer();
        control.AllowTlsResume = true;
        // .NET caches sessions by host name, and the certificate is for an address.
        control.TargetHost = $"port-{port}.test";
        control.RemoteCertificateValidationCallback = static (_, certificate, _, _) => certificate is not null;
        await RequestAsync(port, control);
        Assert.Contains(Resumed, await RequestAsync(port, control));

        for (int i = 0; i < 2; i++)
        {
            SslClientAuthenticationOptions options = tls.ForPeer();
            options.TargetHost = control.TargetHost;
            options.RemoteCertificateValidationCallback = control.RemoteCertificateValidationCallback;
            Assert.Contains("New, TLS", await RequestAsync(port, options));
        }
        Assert.Contains("New, TLS", await RequestAsync(port, tls.ForPeer()));
        Apply(change);
        var error = await Assert.ThrowsAsync<AuthenticationException>(() => RequestAsync(port, tls.ForPeer()));
        Assert.Contains(change == Change.Revoke ? "revoked" : "unknown authority", error.ToString());
    }

    public void Dispose()
    {
        _removable.Dispose();
        _root.Dispose();
    }

    private static async Task<string> RequestAsync(int port, SslClientAuthenticationOptions options)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, port);
        await using var tls = new SslStream(client.GetStream());
        options.TargetHost ??= "127.0.0.1";
        await tls.AuthenticateAsClientAsync(options);
        await tls.WriteAsync("GET / HTTP/1.0\r\n\r\n"u8.ToArray());
        using var reader = new StreamReader(tls);
        return await reader.ReadToEndAsync();
    }

    private async Task AssertValidatesAsync(bool isPeer, string version, Change change)
    {
        await using GrpcHost host = await ListenAsync(isPeer, requiresCertificates: true);
        for (int i = 0; i < 2; i++)
        {
            string accepted = await RequestAsync(host, version);
            Assert.Contains(Served, accepted);
            Assert.DoesNotContain(Resumed, accepted);
        }
        Apply(change);
        string rejected = await RequestAsync(host, version);
        Assert.Contains("CONNECTED", rejected);
        Assert.DoesNotContain(Served, rejected);
        Assert.DoesNotContain(Resumed, rejected);
    }

    private void Apply(Change change)
    {
        if (change == Change.Revoke)
            _removable.Revoke(_other.Certificate);
        else
            TestCertificates.Replace(_trusted, File.ReadAllText(_root.Authority));
    }

    private MemberTls Load(bool requiresCertificates)
    {
        List<string> flags =
        [
            "--listen-client-urls=https://127.0.0.1:2379", "--advertise-client-urls=https://127.0.0.1:2379",
            "--listen-peer-urls=https://127.0.0.1:2380", $"--cert-file={_own.Certificate}", $"--key-file={_own.Key}",
            $"--peer-cert-file={_own.Certificate}", $"--peer-key-file={_own.Key}",
        ];
        if (requiresCertificates)
        {
            flags.AddRange(
                "--client-cert-auth", $"--trusted-ca-file={_trusted}", $"--client-crl-file={_crl}",
                "--peer-client-cert-auth", $"--peer-trusted-ca-file={_trusted}", $"--peer-crl-file={_crl}");
        }
        return MemberTls.Load(Starter.Run([.. flags]).Options, TimeProvider.System, Logger.None);
    }

    private async Task<GrpcHost> ListenAsync(bool isPeer, bool requiresCertificates)
    {
        MemberTls tls = Load(requiresCertificates);
        var endpoint = new GrpcEndpoint
        {
            Address = new IPEndPoint(IPAddress.Loopback, 0),
            Secure = isPeer ? tls.Peers : tls.Clients,
        };
        var host = new GrpcHost(
            new GrpcServerOptions(), [endpoint], [], static http => http.Response.WriteAsync(Served));
        await host.StartAsync();
        return host;
    }

    /// <summary>Sends a request on a new connection, and offers the last session that the server issued.</summary>
    private async Task<string> RequestAsync(GrpcHost host, string version)
    {
        string session = _root.At("session.pem");
        string[] offer = File.Exists(session) ? ["-sess_in", session] : [];
        CommandResult result = await Command.RunAsync(
            "openssl",
            ["s_client", "-connect", $"{host.BoundEndPoints[0]}", version, "-ign_eof", "-cert", _other.Certificate,
                "-key", _other.Key, "-sess_out", session, .. offer],
            "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        return result.Output;
    }
}
