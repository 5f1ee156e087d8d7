using System.Text;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Tests.Transport;

/// <summary>
/// Tests a two-member cluster of etcd and EtcdNet's Raft core and transport. A commit needs both members, so each write
/// verifies the wire format.
/// </summary>
public sealed class RealEtcdTests
{
    [Fact]
    public async Task We_follow_a_real_leader_and_lead_a_real_follower()
    {
        await using var etcd = new RealEtcd();
        RaftMember? member = null;
        TestPeer? peer = null;
        await using var ours = peer = await TestPeer.StartAsync(
            0, o => new PeerTransportOptions
            {
                MemberId = OwnId(o), ClusterId = etcd.ClusterWith(OwnId(o)), AdvertisedUrls = o.AdvertisedUrls,
            }, new Relay(() => member!));
        using var raft = member = new RaftMember(ours.Id, new SnapshotMetadata(new ConfState { Voters = [.. new[] { ours.Id, etcd.Id }.Order()] }, 2, 1), () => peer!.Transport);
        ours.Knows((etcd.Id, new Uri(etcd.PeerUrl)));
        etcd.Start(ours.Url.ToString().TrimEnd('/'));
        await Deadline.UntilAsync(() => raft.Leader == etcd.Id);
        await PutAsync(etcd, "followed", raft);
        Assert.Equal(etcd.Id, raft.Leader);

        // Transfer leadership from etcd, which then forwards its clients' writes as proposals.
        raft.Post(r => r.TransferLeader(ours.Id));
        await Deadline.UntilAsync(() => raft.Leader == ours.Id);
        await PutAsync(etcd, "led", raft);
        Assert.Equal(ours.Id, raft.Leader);
        Assert.Equal("led", (await etcd.Client.RangeAsync("led")).Answer.Kvs.Single().Value.ToStringUtf8());
        Assert.True(ours.Transport.HasStreamsTo(etcd.Id));
        raft.ThrowIfFailed();
    }

    private static ulong OwnId(PeerTransportOptions options) => RealEtcd.IdOf(options.AdvertisedUrls[0]);

    private static async Task PutAsync(RealEtcd etcd, string key, RaftMember raft)
    {
        await etcd.PutAsync(key);
        await Deadline.UntilAsync(() =>
            raft.Applied.Any(entry => entry.AsSpan().IndexOf(Encoding.ASCII.GetBytes(key)) >= 0));
    }

    /// <summary>
    /// Breaks a construction cycle: the transport needs the member, whose ID depends on the transport's address.
    /// </summary>
    private sealed class Relay(Func<RaftMember> member) : SilentReceiver
    {
        public override ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null) => member().Receive(peer, message);

        public override ReceiveResult ReceiveSnapshot(ulong peer, Message message, Stream state) => member().ReceiveSnapshot(peer, message, state);

        public override void ReportUnreachable(ulong peer) => member().ReportUnreachable(peer);

        public override void ReportSnapshot(ulong peer, bool ok) => member().ReportSnapshot(peer, ok);

        public override void RemovedFromCluster() => Assert.Fail("we were not removed");
    }
}
