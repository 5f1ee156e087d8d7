using EtcdNet.CommandClient;
using EtcdNet.Testing;
using Grpc.Core;

namespace EtcdNet.Host.Tests.Client;

public sealed class CallTimeoutTests
{
    [Theory]
    [InlineData(-1)]
    [InlineData(1)]
    public void A_call_is_cancelled_soon_after_its_timeout_however_the_clock_is_set(int hours)
    {
        var time = new ManualTimeProvider();
        using var limit = new CallTimeout(TimeSpan.FromSeconds(30), time, CancellationToken.None);
        CallOptions options = limit.Options([]);
        Assert.Equal(DateTime.UnixEpoch.AddSeconds(30), options.Deadline);
        time.DateOffset = TimeSpan.FromHours(hours);
        time.Advance(TimeSpan.FromSeconds(30));
        Assert.False(options.CancellationToken.IsCancellationRequested);
        time.Advance(TimeSpan.FromSeconds(5));
        Assert.True(options.CancellationToken.IsCancellationRequested);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(-1)]
    [InlineData(100_000)]
    public void The_caller_can_cancel_a_call_with_any_timeout(int? days)
    {
        using var caller = new CancellationTokenSource();
        using var limit = new CallTimeout(days * TimeSpan.FromDays(1), TimeProvider.System, caller.Token);
        caller.Cancel();
        Assert.True(limit.Options([]).CancellationToken.IsCancellationRequested);
    }
}
