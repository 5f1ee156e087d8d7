using EtcdNet.Configuration.Options;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;
using Serilog;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>
/// Tests TLS settings that no listener uses. Like etcd 3.5.30, EtcdNet starts with them; it also logs a warning.
/// </summary>
public sealed class UnusedTlsTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("client-transport-security: {cert-file: none}", "ignoring key and cert files")]
    [InlineData("client-transport-security: {cert-file: none, key-file: none, client-cert-file: none}", "ignoring key and cert files")]
    [InlineData("peer-transport-security: {client-cert-file: none}", "--peer-client-cert-file and --peer-client-key-file have no effect without --peer-cert-file and --peer-key-file")]
    [InlineData("peer-transport-security: {auto-tls: true, client-cert-auth: true, client-cert-file: none}", "ignoring client cert auth for this URL")]
    [InlineData("peer-transport-security: {allowed-cn: [a], allowed-hostname: [b]}", "")]
    [InlineData("cipher-suites: [TLS_RSA_WITH_AES_128_CBC_SHA]", "")]
    public void They_do_not_stop_a_start(string text, string warning)
    {
        Starter run = Starter.RunFile(text);
        Assert.Contains(warning, run.Error, StringComparison.Ordinal);
        EtcdOptions options = run.Options with { Member = run.Options.Member with { DataDirectory = _directory.Path } };
        Assert.NotNull(MemberTls.Load(options, TimeProvider.System, Log.Logger));
    }

    [Theory]
    [InlineData("peer-transport-security: {cert-file: none}", "KeyFile and CertFile must both be present[key: , cert: none]")]
    [InlineData("cipher-suites: [none]", "unexpected TLS cipher suite")]
    [InlineData("tls-min-version: TLS1.1", "unexpected TLS version")]
    [InlineData(
        "listen-client-urls: https://127.0.0.1:1\nadvertise-client-urls: https://127.0.0.1:1\nclient-transport-security: {auto-tls: true}\ncipher-suites: [TLS_RSA_WITH_AES_128_CBC_SHA]",
        "missing an HTTP/2-required AES_128_GCM_SHA256 cipher")]
    public void What_etcd_needs_or_checks_all_the_same_is_refused(string text, string message)
    {
        Starter run = Starter.RunFile(text);
        Assert.Equal(1, run.Result.ExitCode);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
    }
}
