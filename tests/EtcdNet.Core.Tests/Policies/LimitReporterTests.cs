using System.Text;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Tests.Backups;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Prometheus;

namespace EtcdNet.Core.Tests.Policies;

/// <summary>Tests the counter and the warning for reached limits.</summary>
public sealed class LimitReporterTests
{
    [Fact]
    public async Task Each_limit_is_always_counted_and_logged_once_a_minute()
    {
        var (time, log, registry) = (new ManualTimeProvider(), new RecordedLog(), new CollectorRegistry());
        var budget = new MemoryBudget(1 << 20, () => false, time);
        var limits = new LimitReporter(time, log.Logger);
        limits.Bind(registry, budget);
        EtcdException login = await Assert.ThrowsAsync<EtcdException>(() => LoginRetry.RunAsync<int>(
            () => throw EtcdError.TooManyRequests(Limit.PasswordQueue), hasLeader: static () => true).AsTask());
        for (int second = 0; second < 100; second++)
        {
            limits.Report(login.Limit);
            time.Advance(TimeSpan.FromSeconds(1));
        }
        Assert.False(budget.Internal.TryAddSession(budget.Bytes));
        await Deadline.UntilAsync(
            () => log.Containing("memory-budget").Length == 1 && log.Containing(Limit.PasswordQueue.Remedy).Length == 2,
            "the warnings");
        using var output = new MemoryStream();
        await registry.CollectAndExportAsTextAsync(output);
        string[] lines = Encoding.UTF8.GetString(output.ToArray()).Split('\n');
        Assert.Contains("etcdnet_limit_reached_total{limit=\"password-queue\"} 100", lines);
        Assert.Contains("etcdnet_limit_reached_total{limit=\"client-connections\"} 0", lines);
    }
}
