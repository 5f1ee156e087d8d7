using EtcdNet.Observability;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Platform;
using EtcdNet.Testing;
using Prometheus;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Observability;

public sealed class SaturationMonitorTests : IDisposable
{
    private const int Enough = SaturationMonitor.IntervalsToChange;
    private const string Warning = "member lacks CPU time";
    private readonly CollectorRegistry _registry = new();
    private readonly ManualTimeProvider _time = new();
    private readonly StringWriter _lines = new();
    private readonly ServerLog _log;
    private CpuInterval? _interval = default(CpuInterval);

    public SaturationMonitorTests() => _log = ServerLog.ToWriter(_lines, LogEventLevel.Information);

    [Theory]
    [InlineData(0.01, 0, 0)]
    [InlineData(2, 0.9, 0)]
    [InlineData(12, 3, 0)]
    [InlineData(32, 5, 1)]
    [InlineData(1.4, 1, 1)]
    [InlineData(0.1, 3, 1)]
    public async Task Only_waiting_threads_show_a_saturation(double running, double waiting, int saturated)
    {
        using SaturationMonitor monitor = Start();
        Assert.Equal(saturated, await PassAsync(10 * Enough, running, waiting));
        Assert.Equal(
            waiting * 10 * Enough * SaturationMonitor.Interval.TotalSeconds,
            await ReadAsync("etcdnet_cpu_wait_seconds_total"), precision: 3);
    }

    [Fact]
    public async Task Short_bursts_are_ignored()
    {
        using SaturationMonitor monitor = Start();
        for (int burst = 0; burst < 10; burst++)
        {
            Assert.Equal(0, await PassAsync(Enough - 1, 2, 20));
            Assert.Equal(0, await PassAsync(Enough - 1, 1, 0.1));
        }
        Assert.Empty(_lines.ToString());
    }

    [Fact]
    public async Task Each_overload_logs_one_warning_even_if_it_varies()
    {
        using SaturationMonitor monitor = Start();
        for (int overload = 1; overload <= 2; overload++)
        {
            Assert.Equal(1, await PassAsync(Enough, 2, 3));
            Assert.Equal(1, await PassAsync(3 * Enough, 2, 0.6));
            Assert.Equal(1, await PassAsync(Enough - 1, 1, 0));
            Assert.Equal(1, await PassAsync(3 * Enough, 2, 3));
            Assert.Equal(0, await PassAsync(Enough, 1, 0.1));
            Assert.Equal(overload, Lines(Warning).Length);
            Assert.Equal(overload, Lines("member has enough CPU time again").Length);
        }
    }

    [Fact]
    public async Task The_warning_lists_the_remedies_in_order()
    {
        using SaturationMonitor monitor = Start();
        await PassAsync(Enough, 2, 3);
        Assert.Matches("\"remedy\":\"give it more cores[^;]*; [^;]*replicas", Assert.Single(Lines(Warning)));
    }

    [Fact]
    public async Task A_failed_measurement_does_not_end_a_saturation()
    {
        using SaturationMonitor monitor = Start();
        await PassAsync(Enough, 2, 3);
        _interval = null;
        for (int i = 0; i < 3 * Enough; i++)
            _time.Advance(SaturationMonitor.Interval);
        Assert.Equal(1, await ReadAsync(MetricNames.CpuSaturated));
    }

    public void Dispose()
    {
        _log.Dispose();
        _lines.Dispose();
    }

    private SaturationMonitor Start() => new(
        () => _interval ?? throw new IOException("Too many open files"), _registry, _time, _log.Logger);

    /// <summary>Lets intervals pass with these average numbers of threads, and returns the state.</summary>
    private Task<double> PassAsync(int intervals, double running, double waiting)
    {
        TimeSpan length = SaturationMonitor.Interval;
        _interval = new CpuInterval(running * length, waiting * length);
        for (int i = 0; i < intervals; i++)
            _time.Advance(SaturationMonitor.Interval);
        return ReadAsync(MetricNames.CpuSaturated);
    }

    private async Task<double> ReadAsync(string metric)
    {
        using var text = new MemoryStream();
        await _registry.CollectAndExportAsTextAsync(text);
        return MetricSet.Find(System.Text.Encoding.UTF8.GetString(text.ToArray()), metric)!.Value;
    }

    private string[] Lines(string text) =>
        [.. _lines.ToString().Split('\n').Where(line => line.Contains(text, StringComparison.Ordinal))];
}
