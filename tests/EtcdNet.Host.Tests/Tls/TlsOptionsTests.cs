using System.Security.Authentication;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Checks that errors and warnings for TLS flags use etcd's messages.</summary>
public sealed class TlsOptionsTests
{
    private const string Clients = "--listen-client-urls=https://127.0.0.1:1";
    private const string Advertised = "--advertise-client-urls=https://127.0.0.1:1";

    [Theory]
    [InlineData("TLS key/cert (--cert-file, --key-file) must be provided for client url https://127.0.0.1:1 with HTTPS scheme", Clients, Advertised)]
    [InlineData("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url", "--listen-metrics-urls=https://127.0.0.1:1")]
    [InlineData("KeyFile and CertFile must both be present[key: , cert: a]", Clients, Advertised, "--cert-file=a")]
    [InlineData("KeyFile and CertFile must both be present[key: b, cert: ]", "--peer-key-file=b")]
    [InlineData("ClientKeyFile and ClientCertFile must both be present or both absent: key: , cert: c]", "--peer-cert-file=a", "--peer-key-file=b", "--peer-client-cert-file=c")]
    [InlineData("AllowedCNs and AllowedHostnames are mutually exclusive (cns=[\"x\" \"y\"], hostnames=[\"z\"])", "--peer-cert-file=a", "--peer-key-file=b", "--peer-cert-allowed-cn=x,y", "--peer-cert-allowed-hostname=z")]
    [InlineData("unexpected TLS version \"TLS1.1\" (must be one of: TLS1.2, TLS1.3)", "--tls-min-version=TLS1.1")]
    [InlineData("min version (TLS1.3) is greater than max version (TLS1.2)", "--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2")]
    [InlineData("cipher suites cannot be configured when only TLS1.3 is enabled", "--tls-min-version=TLS1.3", "--cipher-suites=TLS_AES_128_GCM_SHA256")]
    [InlineData("unexpected TLS cipher suite \"TLS_NULL\"", "--cipher-suites=TLS_NULL")]
    [InlineData("unexpected TLS cipher suite \"TLS_DHE_RSA_WITH_AES_128_GCM_SHA256\"", "--cipher-suites=TLS_DHE_RSA_WITH_AES_128_GCM_SHA256")]
    [InlineData("selfSignedCertValidity is invalid,it should be greater than 0", "--auto-tls", "--self-signed-cert-validity=0")]
    public void What_cannot_work_is_refused(string message, params string[] arguments)
    {
        Starter run = Starter.Run(arguments);
        Assert.Equal(1, run.Result.ExitCode);
        Assert.Contains(System.Text.Json.JsonEncodedText.Encode(message, System.Text.Encodings.Web.JavaScriptEncoder.UnsafeRelaxedJsonEscaping).ToString(), run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--auto-tls", "--client-cert-auth", "--listen-client-urls=https://127.0.0.1:2379", "--advertise-client-urls=https://127.0.0.1:2379")]
    [InlineData("--peer-auto-tls", "--peer-trusted-ca-file=ca", "--listen-peer-urls=https://127.0.0.1:2380")]
    public void A_certificate_cannot_be_demanded_and_made_up_at_once(params string[] arguments) =>
        Assert.Contains("remote certificates cannot be verified", Starter.Run(arguments).Error, StringComparison.Ordinal);

    [Fact]
    public void Settings_that_a_listener_without_TLS_ignores_are_warned_of()
    {
        Starter run = Starter.Run(
            $"{Clients},http://127.0.0.1:2", Advertised, "--trusted-ca-file=ca", "--cert-file=a", "--key-file=b",
            "--client-cert-auth", "--auto-tls", "--peer-cert-file=a", "--peer-key-file=b", "--peer-client-cert-auth");
        Assert.NotNull(run.Options);
        Assert.Contains("scheme is http or unix while key and cert files are present; ignoring key and cert files", run.Error, StringComparison.Ordinal);
        Assert.Contains("scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth for this URL", run.Error, StringComparison.Ordinal);
        Assert.Contains("scheme is HTTP while key and cert files are present; ignoring key and cert files", run.Error, StringComparison.Ordinal);
        Assert.Contains("scheme is HTTP while --peer-client-cert-auth is enabled; ignoring client cert auth for this URL", run.Error, StringComparison.Ordinal);
        Assert.Contains("ignoring client auto TLS since certs given", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(SslProtocols.Tls12 | SslProtocols.Tls13)]
    [InlineData(SslProtocols.Tls12 | SslProtocols.Tls13, "--tls-min-version=")]
    [InlineData(SslProtocols.Tls13, "--tls-min-version=TLS1.3")]
    [InlineData(SslProtocols.Tls12, "--tls-max-version=TLS1.2")]
    public void Versions_lie_between_the_lowest_and_the_highest(SslProtocols expected, params string[] arguments) =>
        Assert.Equal(expected, Starter.Run(arguments).Options.TlsVersions);

    [Fact]
    public void A_file_has_a_section_for_clients_and_one_for_members()
    {
        var options = Starter.RunFile("""
            listen-client-urls: https://127.0.0.1:1
            client-transport-security:
              cert-file: c
              key-file: k
              client-cert-auth: true
              trusted-ca-file: ca
              allowed-cn: [alice, bob]
              skip-client-san-verification: true
            peer-transport-security:
              cert-file: pc
              key-file: pk
              client-cert-file: pcc
              client-key-file: pck
              allowed-hostname: [a.example]
              skip-client-san-verification: true
            """).Options;
        Assert.Equal(["alice", "bob"], options.ClientTls.AllowedCommonNames);
        Assert.True(options.ClientTls is { CertFile: "c", KeyFile: "k", ClientCertAuth: true, TrustedCaFile: "ca", SkipClientSanVerification: true });
        Assert.Equal(["a.example"], options.PeerTls.AllowedHostNames);
        Assert.True(options.PeerTls is { CertFile: "pc", KeyFile: "pk", ClientCertFile: "pcc", ClientKeyFile: "pck", RequiresCertificate: false, SkipClientSanVerification: true });
    }
}
