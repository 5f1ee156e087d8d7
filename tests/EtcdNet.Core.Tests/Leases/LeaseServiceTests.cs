using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Leases;
using EtcdNet.Core.Options;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;
using EtcdNet.Storage;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Leases;

/// <summary>Tests the lease RPCs against etcd's behaviour and recorded responses.</summary>
public sealed class LeaseServiceTests
{
    [Fact]
    public async Task Grant_raises_small_TTLs_and_keeps_the_clients_id()
    {
        using var world = Leader();
        foreach ((long id, long ttl) in new[] { (10L, 0L), (11L, 1L), (12L, -5L) })
        {
            LeaseGrantResponse answer = await GrantAsync(world, id, ttl);
            Assert.Equal(new LeaseGrantResponse { Header = world.Headers.Header(1), ID = id, TTL = 2 }, answer);
        }
        var exists = await Assert.ThrowsAsync<EtcdException>(() => GrantAsync(world, 10, 60));
        Assert.Equal((GrpcStatus.FailedPrecondition, "etcdserver: lease already exists"), (exists.Code, exists.Message));
        var large = await Assert.ThrowsAsync<EtcdException>(() => GrantAsync(world, 13, 9_000_000_001));
        Assert.Equal((GrpcStatus.OutOfRange, "etcdserver: too large lease TTL"), (large.Code, large.Message));
    }

    [Fact]
    public async Task The_log_has_the_TTL_that_is_granted()
    {
        MemberOptions options = MemberYard.Options with { ElectionTimeout = TimeSpan.FromMilliseconds(1400) };
        var disk = new SimDisk();
        await using (RunningMember member = RunningMember.Open(options, disk, static error => Assert.Fail(error.ToString()), TimeProvider.System, Logger.None))
        {
            await member.StartAsync(CancellationToken.None).WaitAsync(TimeSpan.FromSeconds(60));
            Assert.Equal(3, (await member.Services.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 1 }, new CallContext())).TTL);
        }
        using MemberFiles files = MemberFiles.Open(disk, options.DataDirectory, new MemberFilesOptions { Faster = options.Store });
        files.Start(null, static (_, _) => { });
        Entry grant = Assert.Single(files.Contents.Entries, static entry => entry.Type == EntryType.Normal && !entry.Data.IsEmpty && EntryReader.Read(entry.Data.Span).LeaseGrant is not null);
        Assert.Equal(3, EntryReader.Read(grant.Data.Span).LeaseGrant.TTL);
    }

    [Fact]
    public async Task Grant_without_an_id_picks_a_positive_one()
    {
        using var world = Leader();
        var ids = new HashSet<long>();
        for (int i = 0; i < 1000; i++)
            ids.Add((await GrantAsync(world, 0, 60)).ID);
        Assert.Equal(1000, ids.Count);
        Assert.All(ids, static id => Assert.True(id > 0));
    }

    [Fact]
    public async Task Grant_without_an_id_tries_another_one_when_somebody_took_it()
    {
        using var world = Leader();
        world.Proposer.Before = (request, _) =>
        {
            world.Proposer.Before = null;
            world.Leases.Grant(request.LeaseGrant.ID, 60);
            return Task.CompletedTask;
        };
        LeaseGrantResponse answer = await GrantAsync(world, 0, 60);
        Assert.Equal(2, world.Leases.Count);
        Assert.True(world.Leases.Contains(answer.ID));
    }

    [Fact]
    public async Task Revoke_answers_with_its_own_revision_or_NotFound()
    {
        using var world = Leader();
        await GrantAsync(world, 5, 60);
        LeaseRevokeResponse answer = await world.Service.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 5 }, LeaseWorld.Context);
        Assert.Equal(world.Headers.Header(42), answer.Header);
        var gone = await Assert.ThrowsAsync<EtcdException>(async () =>
            await world.Service.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 5 }, LeaseWorld.Context));
        Assert.Equal((GrpcStatus.NotFound, "etcdserver: requested lease not found"), (gone.Code, gone.Message));
    }

    [Fact]
    public async Task Keep_alive_renews_and_an_unknown_lease_has_TTL_zero()
    {
        using var world = Leader();
        await GrantAsync(world, 5, 60);
        world.Seconds(30);
        (FakeRequests<LeaseKeepAliveRequest> requests, FakeResponses<LeaseKeepAliveResponse> responses, Task ended) = KeepAlive(world);
        requests.Send(new LeaseKeepAliveRequest { ID = 5 });
        Assert.Equal(new LeaseKeepAliveResponse { Header = world.Headers.Header(1), ID = 5, TTL = 60 }, await responses.NextAsync());
        Assert.Equal(60, await world.RemainingAsync(5));
        requests.Send(new LeaseKeepAliveRequest { ID = 999 });
        Assert.Equal(new LeaseKeepAliveResponse { Header = world.Headers.Header(1), ID = 999 }, await responses.NextAsync());
        Assert.True(world.Consensus.Waits >= 2, "leadership is confirmed for every renewal");
        requests.HalfClose();
        await ended.WaitAsync(Deadline.Limit);
    }

    [Fact]
    public async Task Keep_alive_of_an_expired_lease_answers_zero_when_it_is_revoked()
    {
        using var world = Leader();
        await GrantAsync(world, 5, 10);
        var hold = new TaskCompletionSource();
        world.Proposer.Before = (_, _) => hold.Task;
        world.Seconds(11);
        (FakeRequests<LeaseKeepAliveRequest> requests, FakeResponses<LeaseKeepAliveResponse> responses, _) = KeepAlive(world);
        requests.Send(new LeaseKeepAliveRequest { ID = 5 });
        Assert.Equal(0, responses.Waiting);
        hold.SetResult();
        Assert.Equal(0, (await responses.NextAsync()).TTL);
    }

    [Fact]
    public async Task Renewals_that_arrive_together_share_a_confirmation_and_later_ones_get_their_own()
    {
        using var world = Leader();
        await GrantAsync(world, 5, 60);
        var responses = new FakeResponses<LeaseKeepAliveResponse>();
        int waits = world.Consensus.Waits;
        await world.Service.LeaseKeepAliveAsync(new Renewals([5, 6, 5], [7, 5]), responses, LeaseWorld.Context).WaitAsync(Deadline.Limit);
        Assert.Equal([(5, 60), (6, 0), (5, 60), (7, 0), (5, 60)], Answered(responses));
        Assert.Equal(waits + 2, world.Consensus.Waits);
    }

    [Fact]
    public async Task A_confirmation_does_not_hold_for_renewals_in_a_later_term()
    {
        var guard = new Guard();
        using var world = Leader(guard);
        await GrantAsync(world, 5, 60);
        List<ulong> confirmed = [];
        world.Consensus.OnWait = () =>
        {
            confirmed.Add(world.Consensus.Current.Term);
            return ValueTask.CompletedTask;
        };
        guard.OnCheck = () =>
        {
            guard.OnCheck = null;
            world.Consensus.Current = world.Consensus.Current with { Term = 4 };
            world.Promote(TimeSpan.FromSeconds(1));
        };
        await world.Service.LeaseKeepAliveAsync(new Renewals([5, 5, 5]), new FakeResponses<LeaseKeepAliveResponse>(), LeaseWorld.Context).WaitAsync(Deadline.Limit);
        Assert.Equal([2UL, 4UL], confirmed);
    }

    [Fact]
    public async Task A_confirmation_that_has_grown_old_is_replaced_for_the_renewals_that_are_left()
    {
        var guard = new Guard();
        using var world = Leader(guard);
        await GrantAsync(world, 5, 60);
        guard.OnCheck = () =>
        {
            guard.OnCheck = null;
            world.Seconds(2);
        };
        int waits = world.Consensus.Waits;
        await world.Service.LeaseKeepAliveAsync(new Renewals([5, 5, 5, 5, 5]), new FakeResponses<LeaseKeepAliveResponse>(), LeaseWorld.Context).WaitAsync(Deadline.Limit);
        // Leadership is confirmed before and after the slow renewal, and once for the rest.
        Assert.Equal(waits + 3, world.Consensus.Waits);
    }

    [Fact]
    public async Task A_renewal_that_waits_or_is_refused_holds_back_no_earlier_answer()
    {
        using var world = Leader(new Guard { Refuse = true });
        await GrantAsync(world, 5, 60);
        await GrantAsync(world, 6, 10);
        await GrantAsync(world, 7, 60);
        world.Leases.Attach(7, "foreign"u8.ToArray());
        var revoke = new TaskCompletionSource();
        world.Proposer.Before = (_, _) => revoke.Task;
        world.Seconds(11);
        var responses = new FakeResponses<LeaseKeepAliveResponse>();
        Task ended = world.Service.LeaseKeepAliveAsync(new Renewals([5, 6, 5, 7, 5]), responses, LeaseWorld.Context);
        Assert.Equal(60, (await responses.NextAsync()).TTL);
        revoke.SetResult();
        var refused = await Assert.ThrowsAsync<EtcdException>(() => ended.WaitAsync(Deadline.Limit));
        Assert.Equal(EtcdError.PermissionDenied.Message, refused.Message);
        Assert.Equal([(6, 0), (5, 60)], Answered(responses));
    }

    [Fact]
    public async Task Time_to_live_tells_whole_seconds_keys_and_minus_one_when_gone()
    {
        using var world = Leader();
        await GrantAsync(world, 5, 60);
        world.Leases.Attach(5, "b"u8.ToArray());
        world.Leases.Attach(5, "a"u8.ToArray());
        world.Seconds(0.25);
        var request = new LeaseTimeToLiveRequest { ID = 5, Keys = true };
        LeaseTimeToLiveResponse answer = await world.Service.LeaseTimeToLiveAsync(request, LeaseWorld.Context);
        Assert.Equal((world.Headers.Header(1), 5L, 59L, 60L), (answer.Header, answer.ID, answer.TTL, answer.GrantedTTL));
        Assert.Equal(["a", "b"], answer.Keys.Select(static key => key.ToStringUtf8()));
        request.Keys = false;
        Assert.Empty((await world.Service.LeaseTimeToLiveAsync(request, LeaseWorld.Context)).Keys);
        request.ID = 6;
        Assert.Equal(
            new LeaseTimeToLiveResponse { Header = world.Headers.Header(1), ID = 6, TTL = -1 },
            await world.Service.LeaseTimeToLiveAsync(request, LeaseWorld.Context));
    }

    [Fact]
    public async Task The_list_begins_with_the_lease_that_expires_first()
    {
        using var world = Leader();
        await GrantAsync(world, 1, 60);
        await GrantAsync(world, 2, 30);
        await GrantAsync(world, 3, 90);
        LeaseLeasesResponse answer = await world.Service.LeaseLeasesAsync(new LeaseLeasesRequest(), LeaseWorld.Context);
        Assert.Equal([2, 1, 3], answer.Leases.Select(static lease => lease.ID));
        Assert.Equal(world.Headers.Header(1), answer.Header);
    }

    [Fact]
    public async Task A_follower_asks_the_leader()
    {
        var forwarder = new Forwarder();
        using var world = new LeaseWorld(forwarder: forwarder);
        world.Consensus.Current = world.Consensus.Current with { Leader = 3 };
        (FakeRequests<LeaseKeepAliveRequest> requests, FakeResponses<LeaseKeepAliveResponse> responses, _) = KeepAlive(world);
        requests.Send(new LeaseKeepAliveRequest { ID = 5 });
        Assert.Equal(17, (await responses.NextAsync()).TTL);
        Assert.Equal(16, await world.RemainingAsync(5));
        Assert.Equal(-1, await world.RemainingAsync(6));
        Assert.Equal([3UL, 3UL, 3UL], forwarder.Asked);
    }

    [Fact]
    public async Task What_stands_at_a_leader_that_does_not_answer_goes_to_the_next_one()
    {
        var forwarder = new Forwarder { Frozen = 3 };
        using var world = new LeaseWorld(forwarder: forwarder);
        using var replaced = new CancellationTokenSource();
        world.Consensus.Current = world.Consensus.Current with { Leader = 3, Replaced = replaced.Token };
        (FakeRequests<LeaseKeepAliveRequest> requests, FakeResponses<LeaseKeepAliveResponse> responses, _) = KeepAlive(world);
        requests.Send(new LeaseKeepAliveRequest { ID = 5 });
        Task<LeaseKeepAliveResponse> renewed = responses.NextAsync();
        Task<long> left = world.RemainingAsync(5);
        await Deadline.UntilAsync(() => forwarder.Asked.Count == 2, "both questions");
        Assert.False(renewed.IsCompleted || left.IsCompleted);

        world.Consensus.Current = world.Consensus.Current with { Leader = 4, Term = 3, Replaced = default };
        int timers = world.Time.ActiveTimers;
        await replaced.CancelAsync();
        await EndPausesAsync(world, timers + 2);
        Assert.Equal((17, 16), ((await renewed).TTL, await left));
        Assert.Equal([3UL, 3UL, 4UL, 4UL], forwarder.Asked);
    }

    [Fact]
    public async Task A_renewal_by_a_leader_that_stood_still_meanwhile_counts_only_if_it_leads_on()
    {
        using var world = Leader();
        await GrantAsync(world, 5, 60);
        bool isStill = true;
        world.Consensus.OnWait = () =>
        {
            // The process stalls after the confirmation, and another member leads when it resumes.
            if (isStill)
                world.Seconds(2);
            else
                world.Consensus.Current = world.Consensus.Current with { Leader = 3, Term = 3 };
            isStill = false;
            return ValueTask.CompletedTask;
        };
        (FakeRequests<LeaseKeepAliveRequest> requests, _, Task ended) = KeepAlive(world);
        int timers = world.Time.ActiveTimers;
        requests.Send(new LeaseKeepAliveRequest { ID = 5 });
        // This test has no connection to the new leader.
        await EndPausesAsync(world, timers + 1);
        EtcdException refused = await Assert.ThrowsAsync<EtcdException>(() => ended);
        Assert.Equal(EtcdError.NotLeader.Message, refused.Message);
    }

    [Fact]
    public async Task A_follower_judges_its_clients_before_it_asks_the_leader()
    {
        var forwarder = new Forwarder();
        using var world = new LeaseWorld(forwarder: forwarder, guard: new Guard { Refuse = true });
        world.Leases.Grant(5, 60);
        world.Leases.Attach(5, "foreign"u8.ToArray());
        world.Consensus.Current = world.Consensus.Current with { Leader = 3 };
        (FakeRequests<LeaseKeepAliveRequest> requests, _, Task ended) = KeepAlive(world);
        requests.Send(new LeaseKeepAliveRequest { ID = 5 });
        var refused = await Assert.ThrowsAsync<EtcdException>(() => ended.WaitAsync(Deadline.Limit));
        Assert.Equal(EtcdError.PermissionDenied.Message, refused.Message);
        Assert.Empty(forwarder.Asked);
    }

    [Fact]
    public async Task A_follower_that_lags_behind_judges_keys_by_what_the_leader_answered_from()
    {
        var forwarder = new Forwarder { Keys = ["secret"] };
        var guard = new Guard();
        using var world = new LeaseWorld(forwarder: forwarder, guard: guard);
        world.Consensus.Current = world.Consensus.Current with { Leader = 3 };
        // The permission was revoked before the key was attached. The read index reveals that to this member.
        world.Consensus.OnWait = () =>
        {
            guard.Refuse |= forwarder.Asked.Count > 0;
            return ValueTask.CompletedTask;
        };
        var keys = new LeaseTimeToLiveRequest { ID = 5, Keys = true };
        var refused = await Assert.ThrowsAsync<EtcdException>(async () => await world.Service.LeaseTimeToLiveAsync(keys, LeaseWorld.Context));
        Assert.Equal(EtcdError.PermissionDenied.Message, refused.Message);
        Assert.Equal([3UL], forwarder.Asked);
        // A response without keys needs no permission check, and therefore no wait.
        forwarder.Keys = [];
        int waits = world.Consensus.Waits;
        Assert.Equal(16, await world.RemainingAsync(5));
        Assert.Equal(waits, world.Consensus.Waits);
    }

    [Fact]
    public async Task A_follower_without_a_way_to_the_leader_says_so()
    {
        using var world = new LeaseWorld();
        world.Consensus.Current = world.Consensus.Current with { Leader = 3 };
        (FakeRequests<LeaseKeepAliveRequest> requests, _, Task ended) = KeepAlive(world);
        requests.Send(new LeaseKeepAliveRequest { ID = 5 });
        var refused = await Assert.ThrowsAsync<EtcdException>(() => ended.WaitAsync(Deadline.Limit));
        Assert.Equal((GrpcStatus.FailedPrecondition, "etcdserver: not leader"), (refused.Code, refused.Message));
    }

    [Fact]
    public async Task Without_a_leader_the_question_waits_for_one_as_long_as_a_request_may_take()
    {
        using var world = new LeaseWorld();
        world.Leases.Grant(5, 60);
        world.Consensus.Current = world.Consensus.Current with { Leader = 0 };
        Task<long> patient = world.RemainingAsync(5);
        world.Seconds(3);
        Assert.False(patient.IsCompleted);
        world.Consensus.Current = world.Consensus.Current with { Leader = 1 };
        world.Seconds(1); // the member leads, but does not track expiry yet
        Assert.False(patient.IsCompleted);
        world.Promote(TimeSpan.FromSeconds(1));
        await AdvanceUntilAsync(world, patient);
        Assert.Equal(60, await patient);

        world.Expirer.Demote();
        world.Consensus.Current = world.Consensus.Current with { Leader = 0 };
        Task<long> inVain = world.RemainingAsync(5);
        await AdvanceUntilAsync(world, inVain);
        var refused = await Assert.ThrowsAsync<EtcdException>(() => inVain);
        Assert.Equal(EtcdError.NoLeader.Message, refused.Message);
    }

    [Theory]
    [InlineData("stop", "etcdserver: server stopped")]
    [InlineData("leader", "etcdserver: no leader")]
    [InlineData("client", "etcdserver: request canceled")]
    public async Task A_keep_alive_stream_ends_with_the_reason(string how, string text)
    {
        using var world = Leader();
        using var leave = new CancellationTokenSource();
        var context = new CallContext { RequireLeader = true, Cancellation = leave.Token };
        (_, _, Task ended) = KeepAlive(world, context);
        if (how == "stop")
            await world.Stopping.CancelAsync();
        else if (how == "client")
            await leave.CancelAsync();
        else
            world.Consensus.Current = world.Consensus.Current with { Leader = 0 };
        world.Seconds(3);
        var refused = await Assert.ThrowsAsync<EtcdException>(() => ended.WaitAsync(Deadline.Limit));
        Assert.Equal(text, refused.Message);
    }

    [Fact]
    public async Task The_guard_judges_attached_keys_and_stamps_proposals()
    {
        var guard = new Guard();
        using var world = Leader(guard);
        await GrantAsync(world, 5, 60);
        Assert.Equal("u", world.Proposer.Proposed[0].Header.Username);
        world.Leases.Attach(5, "a"u8.ToArray());
        guard.Refuse = true;
        (FakeRequests<LeaseKeepAliveRequest> requests, _, Task ended) = KeepAlive(world);
        requests.Send(new LeaseKeepAliveRequest { ID = 5 });
        await Assert.ThrowsAsync<EtcdException>(() => ended.WaitAsync(Deadline.Limit));
        var keys = new LeaseTimeToLiveRequest { ID = 5, Keys = true };
        await Assert.ThrowsAsync<EtcdException>(async () => await world.Service.LeaseTimeToLiveAsync(keys, LeaseWorld.Context));
        await Assert.ThrowsAsync<EtcdException>(async () =>
            await world.Service.LeaseLeasesAsync(new LeaseLeasesRequest(), LeaseWorld.Context));
        Assert.Equal(60, await world.RemainingAsync(5));
        // Each of the later calls first checks that the caller is authenticated.
        Assert.Equal(LeaseAccess.Write, guard.Asked[0]);
        Assert.Equal([LeaseAccess.Read, LeaseAccess.Read, LeaseAccess.Read, LeaseAccess.Read], guard.Asked.Skip(1));
    }

    private static LeaseWorld Leader(ILeaseGuard? guard = null)
    {
        var world = new LeaseWorld(guard: guard);
        world.Promote(TimeSpan.FromSeconds(1));
        return world;
    }

    private static async Task<LeaseGrantResponse> GrantAsync(LeaseWorld world, long id, long ttl) =>
        await world.Service.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = ttl }, LeaseWorld.Context);

    private static (FakeRequests<LeaseKeepAliveRequest> Requests, FakeResponses<LeaseKeepAliveResponse> Responses, Task Ended)
        KeepAlive(LeaseWorld world, CallContext? context = null)
    {
        var requests = new FakeRequests<LeaseKeepAliveRequest>();
        var responses = new FakeResponses<LeaseKeepAliveResponse>();
        return (requests, responses, world.Service.LeaseKeepAliveAsync(requests, responses, context ?? LeaseWorld.Context));
    }

    private static List<(long Id, long Ttl)> Answered(FakeResponses<LeaseKeepAliveResponse> responses)
    {
        List<(long, long)> answers = [];
        while (responses.TryNext(out LeaseKeepAliveResponse? answer))
            answers.Add((answer!.ID, answer.TTL));
        return answers;
    }

    /// <summary>Advances the clock from poll to poll until a request completes.</summary>
    private static Task AdvanceUntilAsync(LeaseWorld world, Task task) =>
        Deadline.UntilAsync(
            () =>
            {
                if (!task.IsCompleted)
                    world.Seconds(LeaseRouter.LeaderPoll.TotalSeconds);
                return task.IsCompleted;
            },
            "the answer");

    /// <summary>Lets requests retry once they have paused. Advancing earlier could time them out.</summary>
    private static async Task EndPausesAsync(LeaseWorld world, int timers)
    {
        await Deadline.UntilAsync(() => world.Time.ActiveTimers == timers, "the pauses before the next try");
        world.Seconds(LeaseRouter.LeaderPoll.TotalSeconds);
    }

    /// <summary>Delivers each array of lease IDs as one batch of renewals, then half-closes.</summary>
    private sealed class Renewals(params long[][] arrivals) : IRequestStream<LeaseKeepAliveRequest>
    {
        private readonly Queue<long[]> _arrivals = new(arrivals);

        public ValueTask<LeaseKeepAliveRequest?> ReadAsync(CancellationToken cancellation) => throw new NotSupportedException();

        public ValueTask<LeaseKeepAliveRequest?> ReadAsync(
            Queue<LeaseKeepAliveRequest> following, Func<int, bool> hasRoom, CancellationToken cancellation)
        {
            foreach (long id in _arrivals.TryDequeue(out long[]? ids) ? ids : [])
                following.Enqueue(new LeaseKeepAliveRequest { ID = id });
            return ValueTask.FromResult(following.TryDequeue(out LeaseKeepAliveRequest? first) ? first : null);
        }
    }

    private sealed class Forwarder : SilentClient
    {
        public List<ulong> Asked { get; } = [];

        public string[] Keys { get; set; } = [];

        /// <summary>The ID of a member that accepts requests but never responds.</summary>
        public ulong Frozen { get; init; }

        public override async ValueTask<long[]> RenewLeasesAsync(
            ulong leader, long[] ids, CancellationToken cancellation)
        {
            await AskAsync(leader, cancellation);
            return [17];
        }

        public override async ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(
            ulong leader, LeaseTimeToLiveRequest request, CancellationToken cancellation)
        {
            await AskAsync(leader, cancellation);
            return request.ID == 5 ? new LeaseTimeToLiveResponse { ID = 5, TTL = 16, Keys = { Keys.Select(Google.Protobuf.ByteString.CopyFromUtf8) } } : null;
        }

        private Task AskAsync(ulong leader, CancellationToken cancellation)
        {
            lock (Asked)
                Asked.Add(leader);
            return leader == Frozen ? new TaskCompletionSource().Task.WaitAsync(cancellation) : Task.CompletedTask;
        }
    }

    private sealed class Guard : ILeaseGuard
    {
        public bool Refuse { get; set; }

        public List<LeaseAccess> Asked { get; } = [];

        public Action? OnCheck { get; set; }

        public ValueTask CheckAsync(CallContext context, LeaseAccess access, IEnumerable<ReadOnlyMemory<byte>> keys)
        {
            Asked.Add(access);
            OnCheck?.Invoke();
            return Refuse && keys.Any() ? throw EtcdError.PermissionDenied.ToException() : ValueTask.CompletedTask;
        }

        public ValueTask StampAsync(CallContext context, InternalRaftRequest request)
        {
            request.Header = new RequestHeader { Username = "u" };
            return ValueTask.CompletedTask;
        }
    }
}
