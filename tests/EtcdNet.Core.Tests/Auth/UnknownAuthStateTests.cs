using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Serving;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>A member that cannot know whether authentication is enabled does not assume that it is disabled.</summary>
public sealed class UnknownAuthStateTests
{
    [Fact]
    public async Task A_partitioned_follower_does_not_make_changes_for_an_anonymous_caller()
    {
        await using var world = new ClusterWorld(3) { RequestTimeout = TimeSpan.FromMinutes(5) };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        RunningMember cut = world.Running.First(member => member != leader);
        await ClusterWorld.PutAsync(leader, "k", "v");
        await leader.Services.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 3600 }, new CallContext());
        await world.IsolateAsync(cut);
        var anonymous = new CallContext();
        AuthService auth = leader.Services.Auth;
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "root" }, anonymous);
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" }, anonymous);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, anonymous);
        await auth.AuthEnableAsync(new AuthEnableRequest(), anonymous);
        var alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace };
        var update = new MemberUpdateRequest { ID = leader.Status.Current.MemberId };
        update.PeerURLs.Add("http://127.0.0.1:1");

        Task[] changes =
        [
            cut.Services.Kv.CompactAsync(new CompactionRequest { Revision = 2 }, anonymous).AsTask(),
            cut.Services.Maintenance.AlarmAsync(alarm, anonymous).AsTask(),
            cut.Services.Cluster.MemberUpdateAsync(update, anonymous).AsTask(),
            cut.Services.Maintenance.HashKvAsync(new HashKVRequest(), anonymous).AsTask(),
            cut.Services.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 60 }, anonymous).AsTask(),
            cut.Services.Lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 1 }, anonymous).AsTask(),
        ];
        world.Network.Heal();

        foreach (Task change in changes)
        {
            EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => change.WaitAsync(Deadline.Limit));
            Assert.Equal(EtcdError.UserEmpty.Message, error.Message);
        }
    }

    [Fact]
    public async Task A_follower_that_finds_its_leader_again_is_outdated_until_it_has_caught_up()
    {
        await using var world = new ClusterWorld(3) { RequestTimeout = TimeSpan.FromMinutes(5) };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        RunningMember cut = world.Running.First(member => member != leader);
        await cut.Serving.CatchUpAsync(default);
        await world.IsolateAsync(cut);
        world.Network.Heal();
        await world.UntilAsync(() => cut.Serving.State == ServingState.None, "the recovery");

        Assert.True(cut.Serving.MayBeOutdated);
        await cut.Serving.CatchUpAsync(default);
        Assert.False(cut.Serving.MayBeOutdated);
    }

    [Fact]
    public async Task A_member_has_no_anonymous_administrators_until_it_has_caught_up_once()
    {
        await using var world = new ClusterWorld(2);
        var opened = new TaskCompletionSource<RunningMember>();
        world.Opened = member => opened.TrySetResult(member);
        Task starting = world.StartAsync(1);
        RunningMember first = await opened.Task.WaitAsync(Deadline.Limit);

        Assert.True(first.Serving.State.HasFlag(ServingState.Joining));
        await Assert.ThrowsAsync<EtcdException>(() => first.Administration.RequireAdminAsync(new()).AsTask());

        await Task.WhenAll(starting, world.StartAsync(2));
        Assert.False(first.Serving.State.HasFlag(ServingState.Joining));
        Assert.True((await first.Administration.RequireAdminAsync(new())).IsAnonymous);
    }
}
