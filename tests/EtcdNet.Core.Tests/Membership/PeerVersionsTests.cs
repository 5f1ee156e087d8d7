using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Versioning;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.Records;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Core;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Tests.Membership;

/// <summary>
/// Tests which entries may be proposed when peers run other versions. The local member is 1 and the peers are 2, 3 and
/// so on. "?" marks a peer that does not respond.
/// </summary>
public sealed class PeerVersionsTests
{
    [Theory]
    [InlineData("3.6.0", "?", false)] // nobody older can be there
    [InlineData("3.5.0", "3.5.30 ?", false)]
    [InlineData("", "", false)]
    [InlineData("", "3.5.0 3.6.14", false)]
    [InlineData("", "3.5.30 ?", true)]
    [InlineData("3.0.0", "3.6.14 ?", true)]
    [InlineData("3.0.0", "3.7.1 ?", true)]
    [InlineData("3.7.0", "?", false)]
    public async Task The_old_form_is_for_members_whose_release_is_unknown(string agreed, string releases, bool isOld)
    {
        PeerVersions peers = Peers(agreed, releases, hasStarted: false);
        InternalRaftRequest attributes = await peers.AttributesAsync("me", ["http://c"], CancellationToken.None);
        InternalRaftRequest version = peers.ClusterVersion("3.0.0", await peers.AskAsync(CancellationToken.None));
        Assert.Equal((isOld, isOld), (attributes.V2 is not null, version.V2 is not null));
        // etcd 3.7 crashes on a request that has only the v2 form.
        Assert.NotNull(attributes.ClusterMemberAttrSet);
        Assert.NotNull(version.ClusterVersionSet);

        // Both formats must have the same effect.
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 1);
        machine.Members.Restore([new Member { Id = 1 }], []);
        machine.Apply(1, 1, EntryReader.Read(attributes.ToByteArray()));
        machine.Apply(2, 1, EntryReader.Read(version.ToByteArray()));
        Member told = machine.Members.Find(1)!;
        Assert.Equal(("me", "http://c", "3.0.0"), (told.Name, told.ClientUrls.Single(), machine.Members.ClusterVersion));
    }

    [Theory]
    [InlineData("3.5.0", true)]
    [InlineData("3.5.29", true)]
    [InlineData("3.5.30", false)]
    [InlineData("3.6.0-rc.1", true)]
    [InlineData("3.6.10", true)]
    [InlineData("3.6.11", false)]
    [InlineData("3.7.0", false)]
    [InlineData(null, false)]
    public void Releases_that_allow_too_much_are_known(string? release, bool expected) => Assert.Equal(expected, EtcdVersion.IsLenient(release));

    [Fact]
    public async Task A_member_that_starts_for_the_first_time_leaves_an_old_one_alone()
    {
        foreach (string releases in new[] { "3.4.23", "? 3.6.14 3.3.0", "2.3.8" })
        {
            PeerVersions peers = Peers("", releases, hasStarted: false);
            await Assert.ThrowsAsync<IncompatibleMemberException>(() => peers.AttributesAsync("me", [], CancellationToken.None));
            await Assert.ThrowsAsync<IncompatibleMemberException>(() => peers.WaitForClusterAsync(new TaskCompletionSource().Task, CancellationToken.None));
        }
    }

    [Fact]
    public async Task A_member_of_a_cluster_is_not_ended_by_an_old_one_that_comes_late()
    {
        PeerVersions peers = Peers("3.0.0", "3.6.14 3.4.23", hasStarted: true);
        await peers.WaitForClusterAsync(Task.CompletedTask, CancellationToken.None);
        Assert.NotNull((await peers.AttributesAsync("me", [], CancellationToken.None)).V2);
    }

    private static PeerVersions Peers(string agreed, string releases, bool hasStarted)
    {
        var connections = new FakeConnections();
        string[] all = releases.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        for (int i = 0; i < all.Length; i++)
        {
            if (all[i] != "?")
                connections.Versions[(ulong)i + 2] = all[i];
        }
        var members = new MembershipStore();
        members.Restore(Enumerable.Range(1, all.Length + 1).Select(id => new Member { Id = (ulong)id, ClientUrls = hasStarted ? ["http://c"] : [] }), []);
        members.SetClusterVersion(agreed);
        return new PeerVersions(1, members, () => connections, new ManualTimeProvider(), Logger.None);
    }
}
