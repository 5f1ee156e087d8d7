using EtcdNet.AspNetCore.Observability;
using EtcdNet.AspNetCore.Platform;
using EtcdNet.Grpc;
using EtcdNet.Operations.Diagnostics;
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
        using SaturationMonitor monitor = Start(GrpcTransport.Kestrel);
        Assert.Equal(saturated, await PassAsync(10 * Enough, running, waiting));
        Assert.Equal(
            waiting * 10 * Enough * SaturationMonitor.Interval.TotalSeconds,
            await ReadAsync("etcdnet_cpu_wait_seconds_total"), precision: 3);
    }

    [Theory]
    [InlineData(1, 1, 1)]
    [InlineData(2, 0.5, 0)]
    [InlineData(0.2, 1, 0)]
    public async Task A_full_socket_loop_counts_unless_it_waits_for_a_disk(double running, double full, int saturated)
    {
        using SaturationMonitor monitor = Start(GrpcTransport.Fastest);
        Assert.Equal(saturated, await PassAsync(10 * Enough, running, 0.05, full));
    }

    [Fact]
    public async Task Short_bursts_are_ignored()
    {
        using SaturationMonitor monitor = Start(GrpcTransport.Kestrel);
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
        using SaturationMonitor monitor = Start(GrpcTransport.Kestrel);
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

    [SkippableTheory]
    [InlineData("kestrel", "more cores[^;]*; set --etcdnet-transport=epoll; [^;]*replicas")]
    [InlineData("epoll", "more cores[^;]*; [^;]*replicas")]
    public async Task The_warning_lists_the_remaining_remedies_in_order(string transport, string remedies)
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "needs Linux");
        using SaturationMonitor monitor = Start(GrpcTransport.Find(transport)!);
        await PassAsync(Enough, 2, 3);
        Assert.Matches($"\"remedy\":\"give it {remedies}", Assert.Single(Lines(Warning)));
    }

    [Fact]
    public async Task A_failed_measurement_does_not_end_a_saturation()
    {
        using SaturationMonitor monitor = Start(GrpcTransport.Kestrel);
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

    private SaturationMonitor Start(GrpcTransport transport) => new(
        () => _interval ?? throw new IOException("Too many open files"), transport, _registry, _time, _log.Logger);

    /// <summary>Lets intervals pass with these average numbers of threads, and returns the state.</summary>
    private Task<double> PassAsync(int intervals, double running, double waiting, double full = 0)
    {
        TimeSpan length = SaturationMonitor.Interval;
        _interval = new CpuInterval(running * length, waiting * length, full * length);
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
