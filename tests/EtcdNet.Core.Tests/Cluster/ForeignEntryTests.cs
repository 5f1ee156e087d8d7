using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.Testing.Requests;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>
/// Tests log entries that this server does not write but may receive from etcd or find in an existing log.
/// </summary>
public sealed class ForeignEntryTests
{
    // A field number that no etcd request uses.
    private const int Unknown = 5000;

    [Fact]
    public async Task Entries_with_deep_groups_and_transactions_are_applied_and_replayed()
    {
        await using var world = new ClusterWorld(3) { Adjust = static options => options with { SnapshotCount = 10_000, CheckpointAfterBytes = 1 << 30 } };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        ulong follower = world.Running.First(member => member != leader).Peers.MemberId;
        Entry[] entries =
        [
            Holding(new RawMessage().Bytes(InternalRaftRequest.PutFieldNumber, RawMessage.Of(Put("groups").RequestPut).Groups(Unknown, 200).ToArray())),
            Holding(new RawMessage().Groups(Unknown, 200).Bytes(InternalRaftRequest.PutFieldNumber, Put("outer").RequestPut.ToByteArray())),
            Holding(new RawMessage().Bytes(InternalRaftRequest.TxnFieldNumber, RawMessage.Txn(5000, Put("txn")).ToArray())),
        ];
        leader.Peers.Receive(follower, new Message { Type = MessageType.Prop, From = follower, To = leader.Peers.MemberId, Entries = entries });
        await world.UntilAsync(() => world.Running.All(static member => member.Machine.Store.LiveKeys == 3), "all three puts on every member");
        await world.AgreeAsync();
        for (int number = 1; number <= 3; number++)
        {
            await world.StopAsync(number);
            await world.StartAsync(number);
        }
        await world.AgreeAsync();
        foreach (string key in (string[])["groups", "outer", "txn"])
            Assert.Equal("value", await ClusterWorld.GetAsync(world[1], key));
    }

    private static Entry Holding(RawMessage request) => new(EntryType.Normal, 0, 0, request.ToArray());

    private static RequestOp Put(string key) => new()
    {
        RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8("value") },
    };
}
