using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Tests.Auth;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Policies;

/// <summary>Tests the budgets of clients on a member with authentication, using a manual clock.</summary>
public sealed class ClientLimiterTests : IAsyncLifetime
{
    private readonly ManualTimeProvider _time = new();
    private readonly List<string> _rejections = [];
    private ClusterWorld _world = null!;
    private PolicyEnforcer _enforcer = null!;

    public async ValueTask InitializeAsync()
    {
        _world = await AuthClusterTests.StartAsync(1);
        _enforcer = _world[1].EnablePolicy((limit, entry) => _rejections.Add($"{limit} {entry}"), _time);
    }

    public async ValueTask DisposeAsync() => await _world.DisposeAsync();

    [Fact]
    public async Task Requests_and_bytes_follow_their_rates()
    {
        await ApplyAsync(new ClientLimits { RequestsPerSecond = 2, Burst = 3, BytesPerSecond = 1000 });
        ClientBudget budget = await EnterAsync("alice");
        Assert.Equal(3, Admitted(budget));
        Assert.Equal(
            new EtcdError(
                GrpcStatus.ResourceExhausted, "etcdnet: limit exceeded: requests-per-second is 2 for client \"alice\""),
            budget.TryAdmit(0));
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(2, Admitted(budget));
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Null(budget.TryAdmit(2000));
        budget.Charge(1000);
        Assert.Equal(TimeSpan.FromSeconds(2), budget.ByteDebt);
        Assert.Equal(0, Admitted(budget));
        Assert.Equal("bytes-per-second default", _rejections[^1]);
        _time.Advance(TimeSpan.FromSeconds(3));
        Assert.Equal(3, Admitted(budget));
    }

    [Fact]
    public async Task Deletions_that_free_nothing_have_their_own_allowance()
    {
        await ApplyAsync(new ClientLimits { RequestsPerSecond = 1, Burst = 1 });
        ClientBudget budget = await EnterAsync("alice");
        Assert.Equal(1, Admitted(budget));
        Assert.True(budget.Allows(Allowance.DeletionReads));
        Assert.True(budget.PaceAsync(Allowance.DeletionReads, 0, null).IsCompleted);
        Assert.False(budget.Allows(Allowance.DeletionReads));
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(budget.Allows(Allowance.DeletionReads));
    }

    [Theory]
    [InlineData(1500, 500)]
    [InlineData(1_500_000, 1000)]
    public async Task An_empty_deletion_is_delayed_by_its_capped_debt(long bytes, int milliseconds)
    {
        await ApplyAsync(new ClientLimits { BytesPerSecond = 1000 });
        ClientBudget budget = await EnterAsync("alice");
        Task delay = budget.PaceAsync(Allowance.EmptyDeletions, bytes, null);
        _time.Advance(TimeSpan.FromMilliseconds(milliseconds - 10));
        Assert.False(delay.IsCompleted);
        // This debt must not cause the rejection of conditional deletions.
        Assert.True(budget.Allows(Allowance.DeletionReads));
        _time.Advance(TimeSpan.FromMilliseconds(20));
        await delay.WaitAsync(Deadline.Limit);
    }

    [Fact]
    public async Task Alarm_requests_are_delayed_only_by_other_alarm_requests()
    {
        await ApplyAsync(new ClientLimits { RequestsPerSecond = 1, Burst = 1 });
        ClientBudget budget = await EnterAsync("alice");
        Assert.Equal(1, Admitted(budget));
        await budget.PaceAsync(Allowance.EmptyDeletions, 0, null);
        Assert.True(budget.PaceAsync(Allowance.Alarms, 0, null).IsCompleted);

        Task[] delays = [.. Enumerable.Range(0, 5).Select(_ => budget.PaceAsync(Allowance.Alarms, 0, null))];
        _time.Advance(TimeSpan.FromMilliseconds(990));
        Assert.DoesNotContain(delays, static delay => delay.IsCompleted);
        _time.Advance(TimeSpan.FromMilliseconds(20));
        await Task.WhenAll(delays).WaitAsync(Deadline.Limit);
    }

    [Fact]
    public void Unlock_and_resign_count_as_empty_deletions()
    {
        Assert.False(ExemptRequests.HasFreed(new UnlockResponse()));
        Assert.False(ExemptRequests.HasFreed(new ResignResponse()));
        Assert.True(ExemptRequests.HasFreed(new LeaseRevokeResponse()));
    }

    [Fact]
    public async Task An_unverified_caller_uses_neither_a_named_nor_the_anonymous_budget()
    {
        var one = new ClientLimits { RequestsPerSecond = 1, Burst = 1 };
        await _enforcer.ApplyAsync(new Policy { Default = one, Anonymous = one });
        ClientBudget forged = await _enforcer.Clients.EnterAsync(new CallContext { Token = "bob" }, "bob");
        Assert.Equal(1, Admitted(forged));
        Assert.Equal(EtcdError.InvalidAuthToken, forged.TryAdmit(0));
        var login = new CallContext { Token = await AuthClusterTests.TokenAsync(_world[1], "bob") };
        Assert.Equal(1, Admitted(await _enforcer.Clients.EnterAsync(login, "proxy")));
        Assert.Equal(0, Admitted(await EnterAsync("bob")));
        Assert.Equal(1, Admitted(await EnterAsync("proxy")));
        Assert.Equal(1, Admitted(await EnterAsync(null)));
    }

    [Fact]
    public async Task A_reload_keeps_the_count_of_watches_and_leases()
    {
        ClientBudget budget = await EnterAsync("bob");
        var bob = new CallContext { CertificateUser = "bob", Budget = budget };
        var grant = new LeaseGrantRequest { TTL = 600 };
        long lease = (await _world[1].Services.Lease.LeaseGrantAsync(grant, bob)).ID;
        Assert.Null(budget.TryAddWatch());

        await ApplyAsync(new ClientLimits { Watches = 1, Leases = 1 });
        Assert.NotNull(budget.TryAddWatch());
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(
            async () => await _world[1].Services.Lease.LeaseGrantAsync(grant, bob));
        Assert.True(LimitErrors.IsLimit(error));

        budget.RemoveWatch();
        Assert.Null(budget.TryAddWatch());
        await _world[1].Services.Lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease }, bob);
        Assert.NotEqual(0, (await _world[1].Services.Lease.LeaseGrantAsync(grant, bob)).ID);
    }

    [Fact]
    public async Task The_number_of_budgets_is_bounded_and_idle_ones_are_dropped()
    {
        ClientBudget watching = await EnterAsync("watcher");
        Assert.Null(watching.TryAddWatch());
        watching.Leave();
        for (int i = 0; i < ClientLimiter.BudgetsMax + 10; i++)
            (await EnterAsync($"client-{i}")).Leave();
        Assert.Equal(ClientLimiter.BudgetsMax, _enforcer.Clients.BudgetCount);
        _time.Advance(TimeSpan.FromMinutes(1));
        await EnterAsync("new");
        Assert.Equal(2, _enforcer.Clients.BudgetCount);
        Assert.Same(watching, await EnterAsync("watcher"));
    }

    [Fact]
    public async Task Long_names_get_fewer_budgets_until_they_are_dropped()
    {
        for (int i = 0; i < 200; i++)
            (await EnterAsync($"{i}".PadRight(32_768))).Leave();
        Assert.InRange(_enforcer.Clients.BudgetCount, 100, 128);
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.NotSame(await EnterAsync("alice"), await EnterAsync("bob"));
    }

    [Fact]
    public async Task Only_repeated_rejections_are_delayed()
    {
        ClientBudget budget = await EnterAsync("alice");
        Assert.True(budget.PaceRejectionAsync(0, null).IsCompleted);
        Task[] delayed = [.. Enumerable.Range(0, 1000).Select(_ => budget.PaceRejectionAsync(0, null))];
        Assert.DoesNotContain(delayed, static task => task.IsCompleted);
        Assert.True(budget.PaceRejectionAsync(_world[1].Memory.DataBytes / 16, null).IsCompleted);
        Assert.True((await EnterAsync("bob")).PaceRejectionAsync(0, null).IsCompleted);
        _time.Advance(TimeSpan.FromSeconds(RejectionPacer.DelaySecondsMax));
        await Task.WhenAll(delayed).WaitAsync(Deadline.Limit);
    }

    [Fact]
    public async Task Repeated_failed_logins_are_delayed_without_affecting_anonymous_clients()
    {
        Assert.True(_enforcer.Clients.PaceFailedLoginAsync(0, null).IsCompleted);
        Task delayed = _enforcer.Clients.PaceFailedLoginAsync(_world[1].Memory.DataBytes / 20, null);
        Assert.False(delayed.IsCompleted);
        ClientBudget anonymous = await EnterAsync(null);
        Assert.True(anonymous.PaceRejectionAsync(0, null).IsCompleted);
        Assert.False(anonymous.PaceRejectionAsync(_world[1].Memory.DataBytes / 20, null).IsCompleted);
        _time.Advance(TimeSpan.FromSeconds(RejectionPacer.DelaySecondsMax));
        await delayed.WaitAsync(Deadline.Limit);
    }

    [Fact]
    public async Task Watches_wait_for_the_request_rate_and_do_not_use_that_of_other_requests()
    {
        await ApplyAsync(new ClientLimits { RequestsPerSecond = 1, Burst = 1 });
        ClientBudget budget = await EnterAsync("root");
        var (requests, responses) = (new FakeRequests<WatchRequest>(), new FakeResponses<WatchResponse>());
        using var stop = new CancellationTokenSource();
        Task stream = _world[1].Services.Watch.WatchAsync(
            requests, responses, new() { Budget = budget, CertificateUser = "root", Cancellation = stop.Token });
        for (int i = 0; i < 4; i++)
            requests.Send(new WatchRequest { CreateRequest = new WatchCreateRequest() });
        for (int i = 0; i < 3; i++)
        {
            if (i > 0)
                _time.Advance(TimeSpan.FromSeconds(1));
            Assert.Empty((await responses.NextAsync()).CancelReason);
            await Deadline.UntilAsync(() => _time.ActiveTimers == 1, "the next watch to wait");
            Assert.Null(budget.TryAdmit(0));
        }
        await Assert.ThrowsAsync<MemoryBudgetException>(
            () => budget.AdmitWatchAsync(_world[1].Memory.DataBytes, default).AsTask());
        await stop.CancelAsync();
        await stream.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        // The two watches that were not created leave no debt.
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(budget.Allows(Allowance.WatchCreations));
        Assert.Empty(_rejections);
    }

    [Fact]
    public async Task A_watch_stream_does_not_become_anonymous_while_its_token_cannot_be_verified()
    {
        var limiter = new ClientLimiter(
            _world[1].Machine, new LeaderlessTokens(), static (_, _) => { }, MemoryBudget.Unlimited, _time);
        var call = new CallContext { Token = "token" };
        Assert.Same(limiter.Enter(null), await limiter.EnterAsync(call, null));
        EtcdException error =
            await Assert.ThrowsAsync<EtcdException>(() => limiter.EnterAsync(call, null, isWatch: true).AsTask());
        Assert.Equal(GrpcStatus.Unavailable, error.Code);
        Assert.NotEqual(EtcdError.NoLeader.Message, error.Message);
    }

    private static int Admitted(ClientBudget budget)
    {
        int count = 0;
        while (count < 100 && budget.TryAdmit(0) is null)
            count++;
        return count;
    }

    private Task ApplyAsync(ClientLimits limits) => _enforcer.ApplyAsync(new Policy { Default = limits });

    private async Task<ClientBudget> EnterAsync(string? name) =>
        await _enforcer.Clients.EnterAsync(new CallContext(), name);

    private sealed class LeaderlessTokens : ITokenProvider
    {
        public string NewPrefix() => "";

        public string Issue(string user, ulong revision, string applied) => "";

        public ValueTask<Caller?> IdentifyAsync(string token, ulong revision, CancellationToken cancellation) =>
            throw EtcdError.NoLeader.ToException();
    }
}
