using System.Threading.Channels;
using EtcdNet.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Embedded.Tests.Extensions;

public sealed class LeaderServiceTests : HostTests
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(60);

    private readonly Channel<Worker> _started = Channel.CreateUnbounded<Worker>();

    [Fact]
    public async Task The_successor_starts_only_when_the_leader_has_stopped()
    {
        // The handover must not depend on an expiry.
        IHost leader = await StartCandidateAsync(TimeSpan.FromMinutes(10));
        Worker first = await NextTermAsync();
        await StartCandidateAsync(TimeSpan.FromMinutes(10));
        await UntilAsync(async () => await Etcd.ListAsync("job/").CountAsync() == 2);

        Task stopping = leader.StopAsync();
        await first.Canceled.Task.WaitAsync(s_timeout);
        await first.Leadership.PutAsync("state", "saved while stopping");
        Assert.Equal(0, _started.Reader.Count);
        first.End.SetResult();
        await stopping;

        Worker second = await NextTermAsync();
        second.End.SetResult();
        Assert.True(first.IsDisposed);
        Assert.True(second.Leadership.FencingToken > first.Leadership.FencingToken);
        await Assert.ThrowsAsync<OwnershipLostException>(() => first.Leadership.PutAsync("state", "too late"));
        Assert.DoesNotContain(Log.All, static line => line.Level >= LogLevel.Error);
    }

    [Fact]
    public async Task An_outage_stops_the_service_and_a_new_one_follows_it()
    {
        await StartCandidateAsync(TimeSpan.FromSeconds(3));
        Worker first = await NextTermAsync();
        await KillAsync();
        await first.Canceled.Task.WaitAsync(s_timeout);
        Assert.True(first.Leadership.Lost.IsCancellationRequested);
        await UntilAsync(() => HasLogged("lost the leadership of job"));
        Assert.False((await first.StopToken.Task.WaitAsync(s_timeout)).IsCancellationRequested);

        await RestartAsync();
        // The process does not campaign while its previous service runs.
        await UntilAsync(async () => !await Etcd.ListAsync("job/").AnyAsync());
        Assert.False(first.IsDisposed);
        first.End.SetResult();
        Worker second = await NextTermAsync();
        second.End.SetResult();
        Assert.True(first.IsDisposed);
    }

    [Fact]
    public async Task A_service_that_fails_resigns_and_one_that_returns_does_not()
    {
        IHost host = await StartCandidateAsync(TimeSpan.FromMinutes(10));
        Worker first = await NextTermAsync();
        first.End.SetException(new InvalidOperationException("broken"));
        Worker second = await NextTermAsync();
        Assert.True(HasLogged("the leader service job failed"));
        Assert.True(first.Leadership.Lost.IsCancellationRequested);

        second.End.SetResult();
        await UntilAsync(() => second.ExecuteTask is { IsCompletedSuccessfully: true });
        await second.Leadership.PutAsync("state", "still leading");
        Assert.False(second.IsDisposed);
        await host.StopAsync();
        Assert.Empty(await Etcd.ListAsync("job/").ToListAsync());
    }

    private Task<IHost> StartCandidateAsync(TimeSpan ttl) =>
        StartHostAsync(builder => builder.Services.AddSingleton(_started.Writer).AddLeaderService<Worker>("job", ttl));

    private Task<Worker> NextTermAsync() => _started.Reader.ReadAsync().AsTask().WaitAsync(s_timeout);

    /// <summary>Runs until the test ends it, even if it is canceled.</summary>
    private sealed class Worker(Ownership leadership, ChannelWriter<Worker> started) : BackgroundService
    {
        public Ownership Leadership => leadership;

        public TaskCompletionSource Canceled { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource End { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource<CancellationToken> StopToken { get; } =
            new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsDisposed { get; private set; }

        public override Task StopAsync(CancellationToken cancellationToken)
        {
            StopToken.SetResult(cancellationToken);
            return base.StopAsync(cancellationToken);
        }

        public override void Dispose()
        {
            IsDisposed = true;
            base.Dispose();
        }

        protected override Task ExecuteAsync(CancellationToken stoppingToken)
        {
            stoppingToken.Register(Canceled.SetResult);
            started.TryWrite(this);
            return End.Task;
        }
    }
}
