using EtcdNet.Client;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Embedded.Tests;

/// <summary>Tests the client's timing on a clock that the test advances.</summary>
public sealed class ClientClockTests
{
    // No timer of the system fires within a test.
    private static readonly TimeSpan s_ttl = TimeSpan.FromHours(1);

    private readonly ManualTimeProvider _time = new();

    [Fact]
    public async Task Lost_fires_before_the_lease_can_expire_although_renewals_and_callbacks_are_stuck()
    {
        await using var cluster = await EtcdCluster.StartAsync(1);
        var stuck = new TaskCompletionSource();
        var log = new StuckLogger(stuck.Task);
        var options = new EtcdClientOptions { Endpoints = [cluster.Members[0].ClientUrl], TimeProvider = _time };
        using var client = new EtcdClient(options, log);
        try
        {
            Session session = await client.OpenSessionAsync(s_ttl);
            Ownership[] held = [await session.LockAsync("a"), await session.LockAsync("b")];
            CancellationToken[] tokens = [session.Lost, held[0].Lost, held[1].Lost];
            foreach (CancellationToken token in tokens)
            {
                token.Register(stuck.Task.Wait);
                token.Register(static () => throw new InvalidOperationException());
            }
            await cluster.KillAsync(cluster.Members[0].Name);

            await AdvanceUntilAsync(() => log.IsStuck, s_ttl * 0.7);
            Assert.DoesNotContain(tokens, static token => token.IsCancellationRequested);
            _time.Advance((s_ttl * 0.8) - _time.GetElapsedTime(0));

            await Deadline.UntilAsync(() => tokens.All(static token => token.IsCancellationRequested));
            await Assert.ThrowsAsync<OwnershipLostException>(() => held[0].PutAsync("k", "v"));
        }
        finally
        {
            stuck.SetResult();
        }
    }

    [Fact]
    public async Task A_call_without_a_member_fails_after_the_request_timeout()
    {
        using var port = new FreePort();
        var timeout = TimeSpan.FromHours(1);
        using var client = new EtcdClient(
            new EtcdClientOptions { Endpoints = [port.Url], TimeProvider = _time, RequestTimeout = timeout });

        Task<Entry?> read = client.GetAsync("k");
        await Deadline.UntilAsync(() =>
        {
            _time.Advance(TimeSpan.FromMinutes(1));
            return read.IsCompleted;
        });

        await Assert.ThrowsAsync<EtcdClientException>(() => read);
        Assert.InRange(_time.GetElapsedTime(0), timeout, TimeSpan.MaxValue);
    }

    /// <summary>Advances the clock in steps, but not beyond a time, until a condition holds.</summary>
    private Task AdvanceUntilAsync(Func<bool> condition, TimeSpan latest) => Deadline.UntilAsync(() =>
    {
        // The steps shrink, so that timers that start late still become due.
        _time.Advance((latest - _time.GetElapsedTime(0)) / 2000);
        return condition();
    });

    private sealed class StuckLogger(Task until) : ILogger
    {
        private volatile bool _isStuck;

        public bool IsStuck => _isStuck;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            if (!formatter(state, exception).StartsWith("cannot renew", StringComparison.Ordinal))
                return;
            _isStuck = true;
            until.Wait();
        }
    }
}
