using System.Threading.Channels;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Serving;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Serilog.Core;
using ServingStatus = EtcdNet.Protocol.Health.HealthCheckResponse.Types.ServingStatus;

namespace EtcdNet.Core.Tests.Locks;

public sealed class HealthServiceTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    private readonly ManualTimeProvider _time = new();

    [Fact]
    public async Task A_learner_serves_only_after_its_promotion()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        await ClusterWorld.ChangeAsync(world[1], ClusterWorld.Adding(2, learner: true));
        await world.StartAsync(2, joins: true);
        await world.AgreeAsync();
        HealthService health = world[2].Services.Health;
        using var leave = new CancellationTokenSource();
        var told = new Told();
        Task watching = health.WatchAsync(new(), told, new CallContext { Cancellation = leave.Token });
        Assert.Equal(ServingStatus.NotServing, await told.NextAsync());
        Assert.Equal(ServingStatus.NotServing, await StatusAsync(health));

        await Deadline.UntilAsync(
            async () =>
            {
                var promote = new MemberPromoteRequest { ID = ClusterWorld.IdOf(2) };
                await Record.ExceptionAsync(
                    () => world[1].Services.Cluster.MemberPromoteAsync(promote, new()).AsTask());
                return !world[2].Status.IsLearner;
            },
            s_limit);

        Assert.Equal(ServingStatus.Serving, await told.NextAsync());
        await leave.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching.WaitAsync(s_limit));
    }

    [Fact]
    public async Task Only_a_state_that_admits_ordinary_calls_serves()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        foreach (ServingState state in Enum.GetValues<ServingState>())
        {
            // Only an impaired member redirects. Calls wait for an election, until the member counts as impaired.
            world[1].Serving.SimulatedState = state == ServingState.Redirecting ? state | ServingState.Impaired : state;
            ServingStatus expected = state is ServingState.None or ServingState.Leaderless
                ? ServingStatus.Serving
                : ServingStatus.NotServing;
            await Deadline.UntilAsync(async () => await StatusAsync(world[1].Services.Health) == expected, s_limit);
        }
        world[1].Serving.SimulatedState = null;
    }

    [Fact]
    public async Task Streams_share_a_timer_that_finds_unannounced_changes()
    {
        bool isWorking = true;
        var health = new HealthService(stopsForDefragmentation: false, () => isWorking, _time, Logger.None);
        using var leave = new CancellationTokenSource();
        Told[] streams = [new(), new()];
        Task watching = Task.WhenAll(
            streams.Select(told => health.WatchAsync(new(), told, new CallContext { Cancellation = leave.Token })));
        Assert.Equal(1, _time.ActiveTimers);

        isWorking = false;
        _time.Advance(TimeSpan.FromSeconds(1));

        foreach (Told told in streams)
        {
            Assert.Equal(ServingStatus.Serving, await told.NextAsync());
            Assert.Equal(ServingStatus.NotServing, await told.NextAsync());
        }
        await leave.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching.WaitAsync(s_limit));
        Assert.Equal(0, _time.ActiveTimers);
    }

    [Fact]
    public async Task Defragmentations_show_where_they_are_to_and_the_last_one_ends_it()
    {
        var health = new HealthService(stopsForDefragmentation: true, static () => true, _time, Logger.None);
        using var leave = new CancellationTokenSource();
        var told = new Told();
        Task watching = health.WatchAsync(new HealthCheckRequest(), told, new CallContext { Cancellation = leave.Token });
        Assert.Equal(ServingStatus.Serving, await told.NextAsync());
        health.DefragmentationBegins();
        Assert.Equal(ServingStatus.NotServing, await told.NextAsync());
        health.DefragmentationBegins();
        health.DefragmentationEnds();
        Assert.Equal(ServingStatus.NotServing, await StatusAsync(health));
        Assert.Equal(ServingStatus.NotServing, (await health.ListAsync(new HealthListRequest(), new CallContext())).Statuses[""].Status);
        health.DefragmentationEnds();
        Assert.Equal(ServingStatus.Serving, await told.NextAsync());
        Assert.Equal(ServingStatus.Serving, await StatusAsync(health));
        await leave.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching.WaitAsync(s_limit));
    }

    [Fact]
    public async Task They_do_not_show_elsewhere()
    {
        var health = new HealthService(stopsForDefragmentation: false, static () => true, _time, Logger.None);
        health.DefragmentationBegins();
        Assert.Equal(ServingStatus.Serving, await StatusAsync(health));
    }

    [Fact]
    public async Task Only_the_empty_name_is_known()
    {
        var health = new HealthService(stopsForDefragmentation: true, static () => true, _time, Logger.None);
        await Assert.ThrowsAsync<EtcdException>(() => health.CheckAsync(new HealthCheckRequest { Service = "etcd" }, new CallContext()).AsTask());
        using var leave = new CancellationTokenSource();
        var told = new Told();
        Task watching = health.WatchAsync(new HealthCheckRequest { Service = "etcd" }, told, new CallContext { Cancellation = leave.Token });
        Assert.Equal(ServingStatus.ServiceUnknown, await told.NextAsync());
        await leave.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching.WaitAsync(s_limit));
    }

    private static async Task<ServingStatus> StatusAsync(HealthService health) => (await health.CheckAsync(new HealthCheckRequest(), new CallContext())).Status;

    private sealed class Told : IResponseStream<HealthCheckResponse>
    {
        private readonly Channel<ServingStatus> _statuses = Channel.CreateUnbounded<ServingStatus>();

        public Task<ServingStatus> NextAsync() => _statuses.Reader.ReadAsync().AsTask().WaitAsync(s_limit);

        public ValueTask WriteAsync(HealthCheckResponse message, CancellationToken cancellation) => _statuses.Writer.WriteAsync(message.Status, cancellation);
    }
}
