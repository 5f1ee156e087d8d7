using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Options;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Raft;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Damage;

/// <summary>The files of a follower that has missed writes, and the leader's snapshot that contains them.</summary>
/// <param name="Options">The follower's settings.</param>
/// <param name="Disk">Its files, whose WAL has lost its first segment to a checkpoint. Clone it before use.</param>
/// <param name="OldHash">The hash of the writes that the follower has acknowledged.</param>
/// <param name="Message">The message that announces the snapshot.</param>
/// <param name="Snapshot">The snapshot, which fills more than one file of a store.</param>
/// <param name="NewHash">The hash of the writes in the snapshot.</param>
internal sealed record LaggingMember(
    MemberOptions Options, SimDisk Disk, uint OldHash, Message Message, byte[] Snapshot, uint NewHash)
{
    public ulong SnapshotIndex => Message.Snapshot!.Metadata.Index;

    public static async Task<LaggingMember> CreateAsync(bool fromEtcd)
    {
        await using var world = new ClusterWorld(3)
        {
            Adjust = static options => options with { LogSegmentBytes = 128 << 10 },
        };
        world.Network.SendsAsEtcd = fromEtcd;
        await world.StartAllAsync();
        RunningMember sender = world[1];
        string value = new('v', 100_000);
        while (MemberYard.Segments(world.DiskOf(3)).Any(static path => path.Contains("/wal/0000000000000000-")))
            await ClusterWorld.PutAsync(world[3], "before", value);
        await world.AgreeAsync();
        (MemberOptions options, uint oldHash) = (world[3].Options, world[3].Machine.HashKv(0).Hash);
        await world.StopAsync(3);
        for (int i = 0; i < 3 || sender.Backend.SizeInBytes < 2_300_000; i++)
            await ClusterWorld.PutAsync(sender, $"missed{i}", value);
        await world.AgreeAsync();
        using IOutgoingSnapshot state = (await sender.Receiver.CaptureAsync(default))!;
        var announced = new Message
        {
            Type = MessageType.Snap,
            From = ClusterWorld.IdOf(1),
            To = ClusterWorld.IdOf(3),
            // No election that the follower has seen can have reached this term.
            Term = state.Metadata.Term + 100,
            Snapshot = new Snapshot(state.Metadata, default),
        };
        (Message message, byte[] bytes) = world.Network.Form(announced, state);
        return new LaggingMember(options, world.DiskOf(3), oldHash, message, bytes, sender.Machine.HashKv(0).Hash);
    }
}
