using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Services;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>
/// Tests three members with real threads and stores. The simulation covers faults between members in depth.
/// </summary>
public sealed class ClusterTests
{
    [Fact]
    public async Task Every_member_takes_writes_and_serves_reads()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        for (int number = 1; number <= 3; number++)
            await ClusterWorld.PutAsync(world[number], $"k{number}", $"v{number}");
        foreach (RunningMember member in world.Running)
        {
            for (int number = 1; number <= 3; number++)
                Assert.Equal($"v{number}", await ClusterWorld.GetAsync(member, $"k{number}"));
        }

        await world.AgreeAsync();
        Assert.Equal(3, world[1].Machine.Members.Members.Count);
        Assert.All(world[1].Machine.Members.Members, static member => Assert.NotEmpty(member.Name));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_that_was_away_goes_on_from_a_snapshot_while_it_is_read(bool fromEtcd)
    {
        await using var world = new ClusterWorld(3);
        world.Network.SendsAsEtcd = fromEtcd;
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        int away = Enumerable.Range(1, 3).First(number => world[number] != leader);
        await ClusterWorld.PutAsync(leader, "before", "1");
        await world.AgreeAsync();
        world.Network.Cut(world[away].Peers.MemberId);
        await FillAsync(leader, 0, 60);

        using var stop = new CancellationTokenSource();
        Task<int> reader = ReadAllTheTime(world[away], stop.Token);
        world.Network.Heal();
        await world.UntilAsync(() => world.Network.Snapshots > 0, "a snapshot");
        await FillAsync(leader, 60, 20);
        await world.AgreeAsync();
        await stop.CancelAsync();
        Assert.True(await reader > 0, "nothing was read");
        Assert.Equal("1", await ClusterWorld.GetAsync(world[away], "before", serializable: true));

        await world.StopAsync(away);
        await world.StartAsync(away);
        await world.AgreeAsync();
        Assert.Equal("79", await ClusterWorld.GetAsync(world[away], "k79", serializable: true));
    }

    [Fact]
    public async Task A_full_disk_is_told_by_a_member_whose_applier_is_behind()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        int small = Enumerable.Range(1, 3).First(number => world[number] != leader);
        await world.AgreeAsync();
        using var release = new ManualResetEventSlim();
        world[small].RunOnApplier(release.Wait);
        try
        {
            world.DiskOf(small).Free = 100 << 20;
            string value = new('v', 1 << 20);
            for (int i = 0; i < 100 && leader.Machine.Alarms.Get(AlarmType.Nospace).Length == 0; i++)
            {
                await PutUnlessFullAsync(leader, value);
                // The others commit without this member, so the writes could otherwise end before it sees one.
                await world.StoreReceivedAsync(world[small]);
                world.DiskOf(small).Free -= value.Length;
            }

            AlarmMember alarm = Assert.Single(leader.Machine.Alarms.Get(AlarmType.Nospace));
            Assert.Equal(ClusterWorld.IdOf(small), alarm.MemberID);
        }
        finally
        {
            release.Set();
        }

        await world.AgreeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_damaged_snapshot_is_refused_and_another_one_taken(bool fromEtcd)
    {
        await using var world = new ClusterWorld(3);
        world.Network.SendsAsEtcd = fromEtcd;
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        int away = Enumerable.Range(1, 3).First(number => world[number] != leader);
        await world.AgreeAsync();
        world.Network.Cut(world[away].Peers.MemberId);
        await FillAsync(leader, 0, 60);
        bool damaged = false;
        world.Network.DamageNext(bytes =>
        {
            // etcd's database has no checksums, so corrupt the ID of its first node page, which is validated.
            bytes[fromEtcd ? 3 * 4096 : bytes.Length - 100] ^= 1;
            Volatile.Write(ref damaged, true);
        });
        world.Network.Heal();
        await world.UntilAsync(() => Volatile.Read(ref damaged) && world.Network.Snapshots > 0, "a second snapshot");
        await world.AgreeAsync();
    }

    [Fact]
    public async Task A_watcher_sees_what_a_snapshot_skipped()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        int away = Enumerable.Range(1, 3).First(number => world[number] != leader);
        await world.AgreeAsync();
        var requests = new FakeRequests<WatchRequest>();
        var responses = new FakeResponses<WatchResponse>();
        using var left = new CancellationTokenSource();
        Task watching = world[away].Services.Watch.WatchAsync(requests, responses, new CallContext { Cancellation = left.Token });
        requests.Send(new WatchRequest
        {
            CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") },
        });
        Assert.True((await responses.NextAsync()).Created);
        world.Network.Cut(world[away].Peers.MemberId);
        await FillAsync(leader, 0, 60);
        world.Network.Heal();
        await world.UntilAsync(() => world.Network.Snapshots > 0, "a snapshot");
        await FillAsync(leader, 60, 5);

        var seen = new List<string>();
        while (seen.Count < 65)
        {
            Task<WatchResponse> next = responses.NextAsync();
            await Task.WhenAny(next, watching);
            if (watching.IsCompleted)
                await watching;
            seen.AddRange((await next).Events.Select(static happened => happened.Kv.Value.ToStringUtf8()));
        }

        Assert.Equal(Enumerable.Range(0, 65).Select(static i => $"{i}"), seen);
        await left.CancelAsync();
        await watching.WaitAsync(Deadline.Limit);
    }

    [Fact]
    public async Task A_member_joins_from_nothing_and_another_one_is_removed()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        await FillAsync(leader, 0, 40);
        await ClusterWorld.ChangeAsync(leader, ClusterWorld.Adding(4));
        await world.StartAsync(4, joins: true);
        await world.AgreeAsync();
        Assert.Equal("39", await ClusterWorld.GetAsync(world[4], "k39"));
        Assert.Equal(4, world[4].Machine.Members.Members.Count);

        leader = await world.LeaderAsync();
        int leaving = Enumerable.Range(1, 4).First(number => world[number] != leader);
        await ClusterWorld.ChangeAsync(
            leader, new ConfChange { Type = ConfChangeType.ConfChangeRemoveNode, NodeId = ClusterWorld.IdOf(leaving) });
        // The member learns of its removal from the log, or from a peer that rejects its messages.
        await world.UntilAsync(
            () => world[leaving].Removed.IsCompleted || leader.Peers.IsRemoved(ClusterWorld.IdOf(leaving)), "the removal");
        Assert.Equal(ReceiveResult.Removed, leader.Peers.Receive(ClusterWorld.IdOf(leaving), new Message { Type = MessageType.Heartbeat, To = leader.Peers.MemberId }));
        // A member that forwards a removed member's request is not treated as removed itself.
        var passedOn = new Message
        {
            Type = MessageType.ReadIndex, From = ClusterWorld.IdOf(leaving), To = leader.Peers.MemberId,
            Entries = [new Entry(EntryType.Normal, 0, 0, "read"u8.ToArray())],
        };
        ulong other = world.Running.First(member => member != leader && member != world[leaving]).Peers.MemberId;
        Assert.Equal(ReceiveResult.Taken, leader.Peers.Receive(other, passedOn));
        await world.StopAsync(leaving);
        await ClusterWorld.PutAsync(leader, "after", "1");
        await world.AgreeAsync();
    }

    [Fact]
    public async Task The_lead_is_handed_over()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        ulong target = world.Running.First(member => member != leader).Peers.MemberId;
        await world.AgreeAsync();
        leader.Consensus.Loop.TransferLeader(target);
        await world.UntilAsync(() => world.Running.All(member => member.Status.Current.Leader == target), "the target");
    }

    [Fact]
    public async Task A_leader_whose_disk_stands_still_hands_over_and_loses_nothing()
    {
        using var released = new ManualResetEventSlim();
        await using var world =
            new ClusterWorld(3) { RequestTimeout = TimeSpan.FromMinutes(2), HasShortTimeouts = true };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        await world.AgreeAsync();
        world.DiskOf(world.NumberOf(leader)).BeforeChange = (operation, path) =>
        {
            if (operation == "fdatasync" && path.Contains("/wal/", StringComparison.Ordinal))
                released.Wait();
        };
        Task stuck = ClusterWorld.PutAsync(leader, "stuck", "1");
        RunningMember[] others = [.. world.Running.Where(member => member != leader)];
        await world.UntilAsync(() => others.Any(static member => member.Status.Current.IsLeader), "another leader");
        await ClusterWorld.PutAsync(others[0], "meanwhile", "2");
        released.Set();
        await stuck;
        await world.AgreeAsync();
        Assert.Equal("1", await ClusterWorld.GetAsync(leader, "stuck"));
        Assert.Equal("2", await ClusterWorld.GetAsync(leader, "meanwhile"));
    }

    [Fact]
    public async Task What_was_lost_with_a_leader_is_answered_when_the_next_one_begins()
    {
        // With such a long timeout, only the leader change can complete the request.
        await using var world = new ClusterWorld(3) { RequestTimeout = TimeSpan.FromHours(1), HasShortTimeouts = true };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        RunningMember follower = world.Running.First(member => member != leader);
        await world.AgreeAsync();
        var request = new PutRequest { Key = ByteString.CopyFromUtf8("lost"), Value = ByteString.CopyFromUtf8("1") };
        world.Network.Cut(leader.Peers.MemberId);
        Task<PutResponse> put = follower.Services.Kv.PutAsync(request, new CallContext()).AsTask();
        try
        {
            await put.WaitAsync(TimeSpan.FromSeconds(90));
        }
        catch (EtcdException answer)
        {
            // The put went to the isolated leader. A follower that already has no leader holds the put for the next
            // one.
            Assert.Equal(EtcdError.TimeoutDueToLeaderFail.Message, answer.Message);
        }
        world.Network.Heal();
        await ClusterWorld.PutAsync(leader, "next", "2");
        await world.AgreeAsync();
    }

    [Fact]
    public async Task One_member_makes_a_cluster_of_its_own_out_of_its_data()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        await FillAsync(leader, 0, 10);
        await world.AgreeAsync();
        for (int number = 1; number <= 3; number++)
            await world.StopAsync(number);
        await world.StartAsync(2, alone: true);
        Assert.Equal("9", await ClusterWorld.GetAsync(world[2], "k9"));
        Assert.Equal([ClusterWorld.IdOf(2)], world[2].Machine.Members.Members.Select(static member => member.Id));
        await ClusterWorld.PutAsync(world[2], "after", "1");
        await world.StopAsync(2);
        await world.StartAsync(2);
        Assert.Equal("1", await ClusterWorld.GetAsync(world[2], "after"));
        Assert.Equal(new[] { ClusterWorld.IdOf(1), ClusterWorld.IdOf(3) }.Order(), world[2].Machine.Members.Removed);
    }

    [Fact]
    public async Task What_waits_for_a_leader_is_done_by_it()
    {
        await using var world = new ClusterWorld(3) { RequestTimeout = TimeSpan.FromHours(1) };
        await world.StartAllAsync();
        RunningMember[] all = [.. world.Running];
        await world.IsolateAsync(all);
        Task[] puts = [.. all.Select(static member => ClusterWorld.PutOnceAsync(member, $"held{member.Peers.MemberId}", "1"))];
        await world.UntilAsync(() => all.All(static member => member.Consensus.Pending.Count == 1), "the puts to wait");
        world.Network.Heal();
        await Task.WhenAll(puts).WaitAsync(TimeSpan.FromSeconds(90));
        await world.AgreeAsync();
    }

    [Fact]
    public async Task A_learner_makes_a_cluster_of_its_own_out_of_its_data()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        await ClusterWorld.PutAsync(world[1], "a", "1");
        await ClusterWorld.ChangeAsync(world[1], ClusterWorld.Adding(2, learner: true));
        await world.StartAsync(2, joins: true);
        await world.AgreeAsync();
        await world.StopAsync(2);
        await world.StopAsync(1);
        await world.StartAsync(2, alone: true);
        Assert.Equal("1", await ClusterWorld.GetAsync(world[2], "a"));
        Assert.False(Assert.Single(world[2].Machine.Members.Members).IsLearner);
    }

    [Fact]
    public async Task Members_are_added_promoted_and_removed_by_the_API()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        ClusterService cluster = world[1].Services.Cluster;
        var context = new CallContext();
        var add = new MemberAddRequest { PeerURLs = { "http://m9:2380" }, IsLearner = true };
        MemberAddResponse added = await cluster.MemberAddAsync(add, context);
        Assert.True(added.Member.IsLearner);
        Assert.Equal(2, added.Members.Count);
        Assert.Equal(0, added.Header.Revision);
        await RefusedAsync(EtcdError.PeerURLExist, async () => await cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://m8:2380", "http://m9:2380" } }, context));
        await RefusedAsync(EtcdError.TooManyLearners, async () => await cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://m8:2380" }, IsLearner = true }, context));
        await RefusedAsync(EtcdError.MemberBadURLs, async () => await cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { "m8:2380" } }, context));
        await RefusedAsync(EtcdError.MemberBadURLs, async () => await cluster.MemberAddAsync(new MemberAddRequest(), context));
        await RefusedAsync(EtcdError.LearnerNotReady, async () => await cluster.MemberPromoteAsync(new MemberPromoteRequest { ID = added.Member.ID }, context));
        await RefusedAsync(EtcdError.MemberNotLearner, async () => await cluster.MemberPromoteAsync(new MemberPromoteRequest { ID = ClusterWorld.IdOf(1) }, context));
        await RefusedAsync(EtcdError.MemberNotFound, async () => await cluster.MemberPromoteAsync(new MemberPromoteRequest { ID = 4711 }, context));
        await RefusedAsync(EtcdError.MemberNotFound, async () => await cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = 4711 }, context));
        await RefusedAsync(EtcdError.MemberNotEnoughStarted, async () => await cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = ClusterWorld.IdOf(1) }, context));
        await RefusedAsync(EtcdError.BadLeaderTransferee, async () => await world[1].Services.Maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = added.Member.ID }, context));
        var update = new MemberUpdateRequest { ID = added.Member.ID, PeerURLs = { "http://m7:2380" } };
        Assert.Contains((await cluster.MemberUpdateAsync(update, context)).Members, static member => member.PeerURLs.Contains("http://m7:2380"));
        Assert.Single((await cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = added.Member.ID }, context)).Members);
        await RefusedAsync(EtcdError.MemberNotFound, async () => await cluster.MemberUpdateAsync(update, context));
    }

    private static async Task RefusedAsync(EtcdError error, Func<Task> what) =>
        Assert.Equal(error.Message, (await Assert.ThrowsAsync<EtcdException>(what)).Message);

    private static async Task PutUnlessFullAsync(RunningMember member, string value)
    {
        try
        {
            await ClusterWorld.PutAsync(member, "k", value);
        }
        catch (EtcdException error) when (error.Message == EtcdError.NoSpace.Message)
        {
            // Expected.
        }
    }

    private static async Task FillAsync(RunningMember member, int first, int count)
    {
        for (int i = first; i < first + count; i++)
            await ClusterWorld.PutAsync(member, $"k{i}", $"{i}");
    }

    private static async Task<int> ReadAllTheTime(RunningMember member, CancellationToken stop)
    {
        await Task.Yield();
        int reads = 0;
        for (; !stop.IsCancellationRequested; reads++)
        {
            Assert.Equal("1", await ClusterWorld.GetAsync(member, "before", serializable: true));
            await Task.Yield();
        }

        return reads;
    }
}
