using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using EtcdNet.Testing;
using EtcdNet.Tls;
using Prometheus;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Which certificates of clients a member reports, and for how long.</summary>
public sealed class ClientCertificatesTests : IDisposable
{
    private static readonly IPEndPoint s_first = new(IPAddress.Loopback, 1), s_second = new(IPAddress.IPv6Loopback, 1);

    private readonly ManualTimeProvider _time = new() { DateOffset = TimeSpan.FromDays(20_000) };
    private readonly ECDsa _key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private readonly ClientCertificates _seen;

    public ClientCertificatesTests() => _seen = new ClientCertificates(_time);

    private string States => string.Join(' ', _seen.Describe().Select(static each => each.State));

    [Theory]
    [InlineData(365, 31, "")]
    [InlineData(365, 29, "expiring")]
    [InlineData(365, 2, "imminent")]
    [InlineData(90, 29, "valid")]
    [InlineData(90, 0.1, "expiring")]
    [InlineData(1, 0.3, "valid")]
    [InlineData(1, 0.05, "expiring")]
    public void The_notice_depends_on_the_lifetime(double lifetime, double left, string state)
    {
        _seen.Accept(Issue(lifetime, left), s_first);
        Assert.Equal(state, States);
    }

    [Fact]
    public void A_client_that_renews_in_time_never_raises_an_alert_although_it_keeps_its_connections()
    {
        for (int renewal = 0; renewal < 10; renewal++)
        {
            _seen.Accept(Issue(lifetime: 1, left: 1), s_first);
            _time.Advance(TimeSpan.FromHours(16));
            Assert.Equal("valid", States);
        }
    }

    [Fact]
    public void A_connection_that_outlives_its_certificate_counts_for_a_limited_time()
    {
        _seen.Accept(Issue(lifetime: 1, left: 1), s_first);
        _time.Advance(TimeSpan.FromHours(26));
        Assert.Equal("expiring", States);
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal("", States);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_renewal_on_one_host_does_not_hide_another_host(bool shareCertificate)
    {
        X509Certificate2 old = Issue(365, 10), renewed = Issue(365, 365);
        Action disconnect = _seen.Accept(old, s_first);
        _seen.Accept(shareCertificate ? old : Issue(365, 11), s_second)();
        _seen.Accept(renewed, s_second);
        Assert.Equal("expiring", States);
        disconnect();
        Assert.Equal("", States);

        _seen.Accept(old, s_first)();
        _seen.Accept(renewed, s_second);
        Assert.Equal("expiring", States);
        _seen.Accept(renewed, s_first);
        Assert.Equal("", States);
    }

    [Fact]
    public void A_rejected_client_is_reported_until_a_day_after_its_last_attempt()
    {
        _seen.Reject(Issue(90, -1), s_first);
        Assert.Equal("rejected", States);
        _time.Advance(TimeSpan.FromHours(23));
        Assert.Equal("expiring", States);
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal("", States);
    }

    [Fact]
    public async Task Many_clients_neither_displace_an_urgent_one_nor_add_series_or_names()
    {
        CollectorRegistry registry = Metrics.NewCustomRegistry();
        _seen.Export(registry);
        _seen.Accept(Issue(365, 10), s_first);
        for (int client = 0; client <= ClientCertificates.EntriesMax; client++)
            _seen.Accept(Issue(20, 20, $"CN=job{client}"), s_first);
        Assert.Equal("CN=app", _seen.Describe().First().Subject);
        Assert.Equal(["{state=\"expiring\"}", "{state=\"valid\"}"], await LabelsAsync());
        _seen.Accept(Issue(365, 365), s_first);
        Assert.Equal(["{state=\"valid\"}"], await LabelsAsync());

        async Task<string[]> LabelsAsync()
        {
            using var text = new MemoryStream();
            await registry.CollectAndExportAsTextAsync(text);
            return
            [
                .. Encoding.UTF8.GetString(text.ToArray()).Split('\n').Where(static line => line.StartsWith('e'))
                    .Select(static line => line.Split(' ')[0][line.IndexOf('{')..]).Order(StringComparer.Ordinal),
            ];
        }
    }

    public void Dispose() => _key.Dispose();

    private X509Certificate2 Issue(double lifetime, double left, string subject = "CN=app")
    {
        DateTimeOffset end = _time.GetUtcNow().AddDays(left);
        return new CertificateRequest(subject, _key, HashAlgorithmName.SHA256).Create(
            new X500DistinguishedName("CN=ca"), X509SignatureGenerator.CreateForECDsa(_key), end.AddDays(-lifetime),
            end, RandomNumberGenerator.GetBytes(16));
    }
}
