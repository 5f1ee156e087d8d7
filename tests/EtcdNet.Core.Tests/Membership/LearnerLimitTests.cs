using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Auth;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Tests.Membership;

public sealed class LearnerLimitTests
{
    [Fact]
    public async Task A_rejected_learner_does_not_appear_when_the_log_is_replayed_with_a_higher_limit()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        await AddAsync(world[1], "http://m8:2380", new CallContext());
        ulong applied = world[1].Machine.AppliedIndex;
        EtcdException error =
            await Assert.ThrowsAsync<EtcdException>(() => AddAsync(world[1], "http://m9:2380", new CallContext()));
        Assert.Equal(EtcdError.TooManyLearners.Message, error.Message);
        Assert.Equal(applied, world[1].Machine.AppliedIndex);

        Assert.True(await world.AbandonAsync(1));
        world.Adjust = static options => options with { MaxLearners = 2 };
        await world.StartAsync(1);

        Assert.Equal(2, world[1].Machine.Members.Members.Count);
        Assert.Equal(3, (await AddAsync(world[1], "http://m9:2380", new CallContext())).Members.Count);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_rejected_entry_adds_no_learner_offline_or_after_a_restart(bool isLimitInEntry)
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        await AddAsync(world[1], "http://m8:2380", new CallContext());
        var checkpointed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        world[1].Parts.Capacity.Housekeeping.Checkpointed = _ => checkpointed.TrySetResult();
        // Two members can pass the check at the same time. etcd has no check, and puts no limit into its entries.
        Member learner = new() { Id = 9, PeerUrls = ["http://m9:2380"], IsLearner = true };
        ConfChange change = new()
        {
            Type = ConfChangeType.ConfChangeAddLearnerNode, NodeId = learner.Id,
            Context = ByteString.CopyFrom(MemberJson.WriteContext(learner, learnerLimit: isLimitInEntry ? 1 : null)),
        };
        Exception? error =
            await Record.ExceptionAsync(async () => await world[1].ChangeMemberAsync(change, CancellationToken.None));
        Assert.Equal(EtcdError.TooManyLearners.Message, error?.Message);
        if (!isLimitInEntry)
            await checkpointed.Task.WaitAsync(Deadline.Limit);

        Assert.True(await world.AbandonAsync(1));
        using (StoppedMember stopped = StoppedMember.Open("/data", null, world.DiskOf(1)))
        {
            stopped.ApplyUpTo(stopped.Committed);
            Assert.Equal(2, stopped.Machine.Members.Members.Count);
        }
        world.Adjust = static options => options with { MaxLearners = 2 };
        await world.StartAsync(1);

        Assert.Equal(2, world[1].Machine.Members.Members.Count);
    }

    [Fact]
    public async Task An_accepted_learner_remains_when_the_log_is_replayed_with_a_lower_limit()
    {
        await using var world = new ClusterWorld(1) { Adjust = static options => options with { MaxLearners = 2 } };
        await world.StartAllAsync();
        await AddAsync(world[1], "http://m8:2380", new CallContext());
        await AddAsync(world[1], "http://m9:2380", new CallContext());

        Assert.True(await world.AbandonAsync(1));
        world.Adjust = static options => options;
        await world.StartAsync(1);

        Assert.Equal(3, world[1].Machine.Members.Members.Count);
    }

    [Theory]
    [InlineData(1, 4)]
    [InlineData(4, 1)]
    public async Task Members_with_different_limits_list_the_same_learners(int proposer, int others)
    {
        await using var world = new ClusterWorld(3)
        {
            Adjust = options => options with { MaxLearners = options.Name == "m1" ? proposer : others },
        };
        await world.StartAllAsync();
        foreach (int number in (int[])[8, 9])
        {
            ConfChange change = ClusterWorld.Adding(number, learner: true);
            Member learner = MemberJson.ReadContext(change.Context.Memory).Member;
            change.Context = ByteString.CopyFrom(MemberJson.WriteContext(learner, learnerLimit: proposer));
            await Record.ExceptionAsync(() => ClusterWorld.ChangeAsync(world[1], change));
            await world.AgreeAsync();
        }

        int expected = 3 + Math.Min(2, proposer);
        Assert.All(world.Running, member => Assert.Equal(expected, member.Machine.Members.Members.Count));
    }

    /// <summary>The third member never starts, so the cluster version remains undecided.</summary>
    [Theory]
    [InlineData("3.5.30", 1)]
    [InlineData("3.6.14", 2)]
    public async Task Before_the_cluster_version_is_decided_the_versions_of_the_peers_limit_the_learners(
        string peerVersion, int expected)
    {
        await using var world = new ClusterWorld(3)
        {
            Adjust = static options => options with { MaxLearners = 4, StrictReconfigurationCheck = false },
        };
        world.Network.ServerVersion = peerVersion;
        await Task.WhenAll(world.StartAsync(1), world.StartAsync(2));
        await AddAsync(world[1], "http://m8:2380", new CallContext());
        await world.AgreeAsync();

        Exception? error = await Record.ExceptionAsync(() => AddAsync(world[1], "http://m9:2380", new CallContext()));

        Assert.Equal(expected == 1 ? EtcdError.TooManyLearners.Message : null, error?.Message);
        Assert.Equal(expected, world[1].Machine.Members.Members.Count(static member => member.IsLearner));
        Assert.Contains(world[1].Machine.Members.ClusterVersion, (string[])["", "3.0.0"]);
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
