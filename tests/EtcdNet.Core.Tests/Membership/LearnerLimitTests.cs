using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Auth;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Tests.Membership;

public sealed class LearnerLimitTests
{
    [Fact]
    public async Task A_rejected_learner_does_not_appear_when_the_log_is_replayed_with_a_higher_limit()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        await AddAsync(world[1], "http://m8:2380", new CallContext());
        EtcdException error =
            await Assert.ThrowsAsync<EtcdException>(() => AddAsync(world[1], "http://m9:2380", new CallContext()));
        Assert.Equal(EtcdError.TooManyLearners.Message, error.Message);

        Assert.True(await world.AbandonAsync(1));
        world.Adjust = static options => options with { MaxLearners = 2 };
        await world.StartAsync(1);

        Assert.Equal(2, world[1].Machine.Members.Members.Count);
        Assert.Equal(3, (await AddAsync(world[1], "http://m9:2380", new CallContext())).Members.Count);
    }

    /// <summary>Without authentication, every membership change catches up before it is authorized.</summary>
    [Fact]
    public async Task A_member_that_has_not_yet_applied_a_removal_accepts_the_next_learner()
    {
        await using ClusterWorld world = await AuthClusterTests.StartAsync(3);
        RunningMember leader = await world.LeaderAsync();
        RunningMember follower = world.Running.First(member => member != leader);
        var root = new CallContext { Token = await AuthClusterTests.TokenAsync(leader, "root") };
        ulong first = (await AddAsync(leader, "http://m8:2380", root)).Member.ID;
        await world.AgreeAsync();
        ulong behind = follower.Status.Current.MemberId;
        world.Network.Drops = message => message.To == behind && message.Type == MessageType.App;
        await leader.Services.Cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = first }, root);

        Task<MemberAddResponse> adding = AddAsync(follower, "http://m9:2380", root);
        Assert.NotNull(follower.Machine.Members.Find(first));
        world.Network.Drops = null;

        Assert.Equal(["http://m9:2380"], Assert.Single((await adding).Members, static one => one.IsLearner).PeerURLs);
    }

    private static async Task<MemberAddResponse> AddAsync(RunningMember member, string url, CallContext call) =>
        await member.Services.Cluster.MemberAddAsync(new() { PeerURLs = { url }, IsLearner = true }, call);
}
