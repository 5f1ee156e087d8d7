using EtcdNet.Observability;
using EtcdNet.Storage.Progress;
using EtcdNet.Testing;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Observability;

/// <summary>Tests the periodic log lines of a long recovery.</summary>
public sealed class RecoveryLogTests : IDisposable
{
    private readonly StringWriter _text = new();
    private readonly ManualTimeProvider _time = new();
    private readonly ProgressMeter _progress = new();
    private readonly ServerLog _log;
    private readonly RecoveryLog _recovery;

    public RecoveryLogTests()
    {
        _log = ServerLog.ToWriter(_text, LogEventLevel.Information);
        _recovery = new RecoveryLog(_progress, _time, _log.Logger);
    }

    public void Dispose()
    {
        _recovery.Dispose();
        _log.Dispose();
        _text.Dispose();
    }

    [Fact]
    public void A_long_recovery_logs_its_phase_every_five_seconds()
    {
        _progress.Begin("verifying the store", 1000);
        _progress.Report(250);
        Assert.Empty(LinesWithin(seconds: 4));
        string line = Assert.Single(LinesWithin(seconds: 1));
        Assert.Contains("\"msg\":\"recovery in progress\"", line, StringComparison.Ordinal);
        Assert.Contains("\"phase\":\"verifying the store\"", line, StringComparison.Ordinal);
        Assert.Contains("\"done-bytes\":250", line, StringComparison.Ordinal);
        Assert.Contains("\"total-bytes\":1000", line, StringComparison.Ordinal);

        _progress.Begin("fetching");
        Assert.DoesNotContain("total-bytes", Assert.Single(LinesWithin(seconds: 5)), StringComparison.Ordinal);

        long replayed = 10;
        _progress.BeginLast("replaying", 20, () => replayed);
        Assert.Equal(2, LinesWithin(seconds: 10).Length);
        replayed = 20;
        Assert.Empty(LinesWithin(seconds: 60));
        Assert.Equal(0, _time.ActiveTimers);
    }

    [Fact]
    public void A_quick_recovery_logs_nothing_even_after_a_slow_bootstrap()
    {
        Assert.Empty(LinesWithin(seconds: 9));
        _progress.Begin("reading the WAL", 1000);
        Assert.Empty(LinesWithin(seconds: 2));
        _progress.BeginLast("replaying", 0, static () => 0);
        Assert.Empty(LinesWithin(seconds: 60));
    }

    private string[] LinesWithin(int seconds)
    {
        _text.GetStringBuilder().Clear();
        _time.Advance(TimeSpan.FromSeconds(seconds));
        return _text.ToString().Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }
}
