using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.Records;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>Tests which peer messages a member accepts.</summary>
public sealed class PeerInboxTests
{
    [Fact]
    public async Task Only_what_the_sender_may_say_is_let_in()
    {
        await using var world = new ClusterWorld(2);
        await world.StartAllAsync();
        PeerInbox inbox = world[1].Peers;
        ulong self = inbox.MemberId, peer = world[2].Peers.MemberId;
        Message Say(MessageType type, ulong from, ulong to) => new() { Type = type, From = from, To = to, Term = 1 };

        Assert.Equal(ReceiveResult.Taken, inbox.Receive(peer, Say(MessageType.Heartbeat, peer, self)));
        Assert.Equal(ReceiveResult.Refused, inbox.Receive(peer, Say(MessageType.Heartbeat, peer, peer)));
        Assert.Equal(ReceiveResult.Refused, inbox.Receive(peer, Say(MessageType.Heartbeat, 99, self)));
        Assert.Equal(ReceiveResult.Refused, inbox.Receive(peer, Say(MessageType.AppResp, self, self)));
        Assert.Equal(ReceiveResult.Refused, inbox.Receive(peer, Say(MessageType.StorageAppendResp, peer, self)));
        Assert.Equal(ReceiveResult.Refused, inbox.Receive(peer, Say(MessageType.Heartbeat, LocalThreads.Append, self)));
        Assert.Equal(ReceiveResult.Refused, inbox.Receive(peer, Say(MessageType.ReadIndex, LocalThreads.Apply, self)));
        Assert.Equal(ReceiveResult.Refused, inbox.Receive(peer, Say(MessageType.Snap, peer, self)));
        Assert.Equal(ReceiveResult.Refused, inbox.ReceiveSnapshot(peer, Say(MessageType.Snap, peer, self), Stream.Null));
    }

    [Fact]
    public void A_member_on_its_way_out_of_a_joint_configuration_is_still_heard()
    {
        var state = new ConsensusState(1, 2);
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 2);
        var inbox = new PeerInbox(state, null!, machine.Members, null!, null!) { IsBacklogFull = static () => false };
        machine.ApplyConfChange(1, 1, Change(Protocol.Raftpb.ConfChangeType.ConfChangeAddNode, 3), default);
        Assert.False(inbox.IsRemoved(3));

        state.PublishAppliedConfiguration(new ConfState { Voters = [1], VotersOutgoing = [1, 3] });
        machine.ApplyConfChange(2, 1, Change(Protocol.Raftpb.ConfChangeType.ConfChangeRemoveNode, 3), default);
        Assert.False(inbox.IsRemoved(3));

        state.PublishAppliedConfiguration(new ConfState { Voters = [1] });
        Assert.True(inbox.IsRemoved(3));
    }

    private static Protocol.Raftpb.ConfChange Change(Protocol.Raftpb.ConfChangeType type, ulong id) => new()
    {
        Type = type, NodeId = id,
        Context = ByteString.CopyFrom(MemberJson.WriteContext(new Member { Id = id, PeerUrls = ["http://a"] })),
    };

    [Fact]
    public async Task A_snapshot_that_breaks_off_leaves_no_trace()
    {
        await using var world = new ClusterWorld(2);
        await world.StartAllAsync();
        PeerInbox inbox = world[1].Peers;
        ulong peer = world[2].Peers.MemberId;
        var snapshot = new Snapshot(new SnapshotMetadata(new ConfState { Voters = [1, 2] }, 1000, 1), default);
        var message = new Message { Type = MessageType.Snap, From = peer, To = inbox.MemberId, Term = 1, Snapshot = snapshot };
        for (int attempt = 0; attempt < 3; attempt++)
        {
            Assert.Throws<EndOfStreamException>(() => inbox.ReceiveSnapshot(peer, message, new MemoryStream(new byte[7])));
            Assert.Throws<InvalidDataException>(() => inbox.ReceiveSnapshot(peer, message, new MemoryStream(new byte[700])));
        }

        await ClusterWorld.PutAsync(world[1], "k", "v");
        await world.AgreeAsync();
    }
}
