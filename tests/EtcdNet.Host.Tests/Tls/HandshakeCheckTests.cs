using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Cli.Commands;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Certificates that load but cannot complete a handshake, at Debian's OpenSSL security level 2.</summary>
public sealed class HandshakeCheckTests : IDisposable
{
    private const SslProtocols BothVersions = SslProtocols.Tls12 | SslProtocols.Tls13;
    private const string RsaSuite = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
    private const string SmallKey = "the RSA key of \"CN=member\" has 1024 bits; use at least 2048";
    private readonly TempDirectory _directory = new();
    private readonly NamedKey _ca = new("ca");
    private readonly StringWriter _lines = new();
    private readonly ServerLog _log;

    public HandshakeCheckTests() => _log = ServerLog.ToWriter(_lines, LogEventLevel.Warning);

    [Theory]
    [InlineData("P-256", "")]
    [InlineData("P-521", "")]
    [InlineData("RSA 2048", "")]
    [InlineData("RSA 2048", RsaSuite)]
    [InlineData("RSA 2048", "TLS_RSA_WITH_AES_128_GCM_SHA256")]
    public void A_usable_certificate_passes_silently(string kind, string suite)
    {
        Load(Section(kind) with { ClientCertAuth = true }, suite: suite);
        Assert.Empty(_lines.ToString());
    }

    [Theory]
    [InlineData("RSA 1024", BothVersions, "", $"TLS 1.2 or TLS 1.3: {SmallKey}")]
    [InlineData("weak CA", BothVersions, "", "TLS 1.2 or TLS 1.3: the RSA key of \"CN=weak\" has 1024 bits")]
    [InlineData("secp256k1", BothVersions, "", "TLS 1.2: the curve of the EC key is not supported")]
    [InlineData("encipherment", SslProtocols.Tls12, "", "TLS 1.2: the key usage of the certificate lacks digitalSig")]
    [InlineData("P-256", SslProtocols.Tls12, RsaSuite, "TLS 1.2: --cipher-suites has no usable suite for an EC key")]
    public void A_certificate_that_fails_every_handshake_is_rejected(
        string kind, SslProtocols versions, string suite, string cause)
    {
        TlsOptions section = Section(kind);
        Assert.StartsWith(
            $"{section.CertFile}: cannot complete a handshake as a server with {cause}",
            Assert.Throws<TlsFileException>(() => Load(section, versions, suite)).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("encipherment", "")]
    [InlineData("P-256", RsaSuite)]
    public void A_certificate_that_works_with_one_version_is_accepted_with_a_warning(string kind, string suite)
    {
        Load(Section(kind), suite: suite);
        Assert.Contains("as a server with TLS 1.2: ", _lines.ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain("TLS 1.3", _lines.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("RSA 1024")]
    [InlineData("weak CA")]
    [InlineData("secp256k1")]
    public void An_unusable_peer_client_certificate_is_an_error_only_if_peers_require_one(string kind)
    {
        string file = Section(kind).CertFile;
        TlsOptions section = Section("P-256") with { ClientCertFile = file, ClientKeyFile = file };
        Load(section);
        Assert.Contains("cannot complete a handshake as a client", _lines.ToString(), StringComparison.Ordinal);
        Assert.StartsWith(
            $"{file}: cannot complete a handshake as a client with TLS 1.2",
            Assert.Throws<TlsFileException>(() => Load(section with { ClientCertAuth = true })).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public void A_reload_keeps_the_old_certificate_until_a_usable_one_arrives()
    {
        TlsOptions section = Section("P-256");
        TransportSecurity security = Load(section);
        object? first = security.CallerCertificate;
        File.Move(Section("RSA 1024").CertFile, section.CertFile, overwrite: true);
        Assert.Same(first, security.CallerCertificate);
        Assert.Contains("has 1024 bits", _lines.ToString(), StringComparison.Ordinal);
        File.Move(Section("P-521").CertFile, section.CertFile, overwrite: true);
        Assert.NotSame(first, security.CallerCertificate);
    }

    [Theory]
    [InlineData("RSA 1024", "https", 1, "error: FILE: cannot complete a handshake as a server")]
    [InlineData("RSA 1024", "http", 3, "warning: certificate does not work for all connections (")]
    [InlineData("encipherment", "https", 3, "warning: certificate does not work for all connections (")]
    public async Task Config_check_reports_the_result(string kind, string scheme, int exitCode, string finding)
    {
        (string file, string url) = (Section(kind).CertFile, $"{scheme}://127.0.0.1:1");
        using var output = new StringWriter();
        int code = await CommandRunner.RunAsync(
            [
                "config", "check", "--data-dir", _directory.At("data"), "--listen-peer-urls", url,
                "--initial-advertise-peer-urls", url, "--initial-cluster", $"default={url}",
                "--peer-cert-file", file, "--peer-key-file", file,
            ],
            new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, output, output));
        string text = output.ToString().Replace(file, "FILE", StringComparison.Ordinal);
        Assert.Contains(finding, text, StringComparison.Ordinal);
        Assert.Equal(exitCode, code);
    }

    public void Dispose()
    {
        _log.Dispose();
        _directory.Dispose();
    }

    private TransportSecurity Load(TlsOptions section, SslProtocols versions = BothVersions, string suite = "") => new(
        section, versions, CipherSuites.Policy(suite == "" ? [] : [suite], _log.Logger), _log.Logger,
        TlsRoles.Server | TlsRoles.Client);

    private TlsOptions Section(string kind)
    {
        var member = new NamedKey("member", kind switch
        {
            "RSA 1024" => RSA.Create(1024),
            "RSA 2048" => RSA.Create(2048),
            "P-521" => ECDsa.Create(ECCurve.NamedCurves.nistP521),
            "secp256k1" => ECDsa.Create(ECCurve.CreateFromValue("1.3.132.0.10")),
            _ => null,
        });
        X509KeyUsageFlags usage = X509KeyUsageFlags.KeyEncipherment
            | (kind == "encipherment" ? X509KeyUsageFlags.DataEncipherment : X509KeyUsageFlags.DigitalSignature);
        NamedKey issuer = kind == "weak CA" ? new NamedKey("weak", RSA.Create(1024)) : _ca;
        string file = member.Write(_directory.At($"{kind}.pem"), issuer.Sign(member, usage: usage), _ca.Sign(issuer));
        return new TlsOptions { CertFile = file, KeyFile = file };
    }
}
