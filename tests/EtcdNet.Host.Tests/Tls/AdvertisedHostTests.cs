using EtcdNet.Configuration.Options;
using EtcdNet.Testing.Certificates;
using EtcdNet.Tls;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Compares a member's certificate with the URLs at which others reach it. No URL is dialed.</summary>
public sealed class AdvertisedHostTests : IDisposable
{
    private readonly TestCertificates _certificates = new();

    public void Dispose() => _certificates.Dispose();

    [Theory]
    [InlineData("node-1 localhost 127.0.0.2 ::1", "https://127.0.0.2:1", null)]
    [InlineData("::1", "https://[::1]:1", null)]
    [InlineData("*.db.team.test", "https://DB-0.db.team.test:1", null)]
    [InlineData("etcd1.test", "https://127.0.0.2:1,https://etcd1.test:1", null)]
    [InlineData("etcd1.test", "http://127.0.0.2:1,https://127.0.0.2:2", null)]
    [InlineData("etcd1.test", "https://0.0.0.0:1", null)]
    [InlineData("etcd1.test", "unixs://socket:1", null)]
    [InlineData("127.0.0.9", "https://127.0.0.2:1", "valid for 127.0.0.9, not 127.0.0.2")]
    [InlineData("*.team.test", "https://db-0.db.team.test:1", "not db-0.db.team.test")]
    public void One_usable_URL_is_enough(string names, string urls, string? expected)
    {
        (string certificate, string key) = _certificates.Issue("peer", new() { Names = names.Split(' ') });
        string? found = Find(urls, $"--peer-cert-file={certificate}", $"--peer-key-file={key}");
        if (expected is null)
            Assert.Null(found);
        else
            Assert.Contains(expected, found, StringComparison.Ordinal);
    }

    [Fact]
    public void Peers_with_automatic_certificates_verify_no_host() =>
        Assert.Null(Find("https://etcd1.test:1", "--peer-auto-tls"));

    private string? Find(string urls, params string[] flags)
    {
        EtcdOptions options = Starter.Run(
            [$"--data-dir={_certificates.At("data")}", "--listen-peer-urls=https://127.0.0.1:1", .. flags]).Options;
        Directory.CreateDirectory(options.DataDir);
        MemberTls tls = MemberTls.Load(options, TimeProvider.System, Logger.None);
        Assert.Null(EtcdUrl.TryParseList(urls, out IReadOnlyList<EtcdUrl> parsed));
        return tls.FindWrongHost(tls.Ports[1].Security, parsed);
    }
}
