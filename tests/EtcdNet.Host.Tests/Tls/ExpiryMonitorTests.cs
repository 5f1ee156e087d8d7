using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;
using EtcdNet.Tls;
using Prometheus;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>The expiry metric and its warnings. The manual clock starts at the Unix epoch.</summary>
public sealed class ExpiryMonitorTests : IDisposable
{
    private const int DaySeconds = 86_400;
    private readonly TestCertificates _root = new("root", wishes: Until(1000));
    private readonly CollectorRegistry _registry = new();
    private readonly ManualTimeProvider _time = new();
    private readonly StringWriter _lines = new();
    private readonly ServerLog _log;

    public ExpiryMonitorTests() => _log = ServerLog.ToWriter(_lines, LogEventLevel.Warning);

    [Fact]
    public async Task Every_certificate_CA_and_CRL_has_a_series()
    {
        using var middle = new TestCertificates("middle", _root, Until(500));
        (string certificate, string key) = middle.Issue("peer", Until(100));
        (string caller, string callerKey) = _root.Issue("caller", Until(200));
        await File.WriteAllLinesAsync(
            _root.At("bundle"), [File.ReadAllText(_root.Authority), File.ReadAllText(_root.Authority)]);
        await File.WriteAllLinesAsync(_root.At("crl"), [Crl(40), Crl(30_000)]);
        using ExpiryMonitor monitor = Monitor(new TlsOptions
        {
            CertFile = certificate,
            KeyFile = key,
            ClientCertFile = caller,
            ClientKeyFile = callerKey,
            TrustedCaFile = _root.At("bundle"),
            CrlFile = _root.At("crl"),
        });
        Assert.Equal(
            [
                "peer-cert-file certificate 1 CN=peer 100", "peer-cert-file chain 2 O=middle 500",
                "peer-client-cert-file certificate 1 CN=caller 200",
                "peer-crl-file crl 1 O=root 40", "peer-crl-file crl 2 O=root 30000",
                "peer-trusted-ca-file ca 1 O=root 1000", "peer-trusted-ca-file ca 2 O=root 1000",
            ],
            await ScrapeAsync());
        Assert.Empty(_lines.ToString());
    }

    [Fact]
    public async Task Series_follow_what_is_in_use_without_a_handshake()
    {
        (string certificate, string key) = _root.Issue("peer", Until(100));
        using ExpiryMonitor monitor = Monitor(new TlsOptions { CertFile = certificate, KeyFile = key });
        _root.Issue("peer", Until(200) with { CommonName = "\"a\\b\"\"\n}é\"" });
        string[] renewed = await ScrapeAsync();
        Assert.EndsWith("CN=\"a\\b\"\"\n}é\" 200", Assert.Single(renewed), StringComparison.Ordinal);

        File.Copy(_root.Issue("other", Until(300)).Certificate, certificate, overwrite: true);
        Assert.Equal(renewed, await ScrapeAsync());
    }

    [Fact]
    public void Warnings_begin_30_days_before_and_repeat_daily()
    {
        _time.Advance(TimeSpan.FromDays(70) - TimeSpan.FromMinutes(1));
        (string certificate, string key) = _root.Issue("peer", Until(100));
        using ExpiryMonitor monitor = Monitor(new TlsOptions { CertFile = certificate, KeyFile = key });
        Assert.Equal(0, Count("certificate expires soon"));
        _time.Advance(TimeSpan.FromHours(23));
        Assert.Equal(1, Count("certificate expires soon"));
        Assert.Equal(1, Count("\"expires\":\"1970-04-11T00:00:00Z\""));
        _time.Advance(TimeSpan.FromHours(2));
        Assert.Equal(2, Count("certificate expires soon"));

        _root.Issue("peer", Until(73));
        _time.Advance(ExpiryMonitor.CheckInterval);
        Assert.Equal(3, Count("certificate expires soon"));
        _root.Issue("peer", Until(500));
        _time.Advance(TimeSpan.FromHours(25));
        Assert.Equal(3, Count("certificate expires soon"));

        monitor.Dispose();
        Assert.Equal(0, _time.ActiveTimers);
    }

    [Fact]
    public void Startup_and_the_expiry_itself_are_logged_at_once()
    {
        _time.Advance(TimeSpan.FromDays(1000) - TimeSpan.FromMinutes(1));
        File.WriteAllText(_root.At("crl"), Crl(1000));
        using ExpiryMonitor monitor =
            Monitor(new TlsOptions { TrustedCaFile = _root.Authority, CrlFile = _root.At("crl") });
        Assert.Equal((1, 1), (Count("certificate expires soon"), Count("CRL expires soon")));
        _time.Advance(TimeSpan.FromMinutes(2));
        Assert.Equal((1, 1), (Count("certificate has expired"), Count("CRL has expired")));
    }

    [Fact]
    public async Task A_huge_file_exports_the_entries_that_expire_first()
    {
        await File.WriteAllLinesAsync(
            _root.At("crl"), [.. Enumerable.Repeat(Crl(900), ExpiryMonitor.EntriesPerFileMax), Crl(40)]);
        using ExpiryMonitor monitor = Monitor(new TlsOptions { CrlFile = _root.At("crl") });
        string[] series = await ScrapeAsync();
        Assert.Equal(ExpiryMonitor.EntriesPerFileMax, series.Length);
        Assert.Contains("peer-crl-file crl 257 O=root 40", series);
    }

    public void Dispose()
    {
        _log.Dispose();
        _root.Dispose();
    }

    private static CertificateWishes Until(int day) =>
        new() { From = DateTimeOffset.UnixEpoch, To = DateTimeOffset.UnixEpoch.AddDays(day) };

    private string Crl(int nextUpdateDay) => PemEncoding.WriteString(
        "X509 CRL",
        new CertificateRevocationListBuilder().Build(
            _root.Certificate, 1, DateTimeOffset.UnixEpoch.AddDays(nextUpdateDay), HashAlgorithmName.SHA256,
            thisUpdate: DateTimeOffset.UnixEpoch));

    private ExpiryMonitor Monitor(TlsOptions section) => new(
        new TransportSecurity(section, SslProtocols.None, null, _log.Logger).ExpiringFiles("peer-"), _registry, _time,
        _log.Logger);

    /// <summary>Returns the labels of each series, without the serial number, and its value in days.</summary>
    private async Task<string[]> ScrapeAsync()
    {
        using var text = new MemoryStream();
        await _registry.CollectAndExportAsTextAsync(text);
        return
        [
            .. (from line in Encoding.UTF8.GetString(text.ToArray()).Split('\n')
                where line.StartsWith("etcdnet_certificate_expiry_timestamp_seconds{", StringComparison.Ordinal)
                let sample = MetricValue.Parse(line)!
                let labels = sample.Labels.Where(label => label.Key != "serial").Select(label => label.Value)
                select $"{string.Join(' ', labels)} {sample.Value / DaySeconds}").Order(StringComparer.Ordinal),
        ];
    }

    private int Count(string text) => _lines.ToString().Split(text).Length - 1;
}
