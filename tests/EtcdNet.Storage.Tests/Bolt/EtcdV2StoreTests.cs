using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.V2;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Records;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Bolt;

/// <summary>Tests a round trip through the v2 store format, and reading a v2 store written by etcd.</summary>
public sealed class EtcdV2StoreTests
{
    [Fact]
    public void Members_come_back()
    {
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 1);
        var started = new Member { Id = 0xabc, PeerUrls = ["http://a:2380", "http://b:2380"], Name = "a", ClientUrls = ["http://a:2379"] };
        var waiting = new Member { Id = 2, PeerUrls = ["http://c:2380"], IsLearner = true };
        Change(machine, 1, ConfChangeType.ConfChangeAddNode, started);
        Change(machine, 2, ConfChangeType.ConfChangeAddLearnerNode, waiting);
        Change(machine, 3, ConfChangeType.ConfChangeAddNode, new Member { Id = 3, PeerUrls = ["http://d:2380"] });
        Change(machine, 4, ConfChangeType.ConfChangeRemoveNode, new Member { Id = 3 });
        using PinnedState state = machine.Pin();
        EtcdMembership read = EtcdV2Store.Read(EtcdV2Store.Of(state))!;
        Assert.Equal(machine.Members.Members.Select(Text), read.Members.OrderBy(static member => member.Id).Select(Text));
        Assert.Equal([3ul], read.Removed);
        Assert.Equal("", read.ClusterVersion);
    }

    [Theory]
    [InlineData("")]
    [InlineData("{}")]
    [InlineData("""{"Root":{"Path":"/","Children":{"0":{"Path":"/0","Children":{}}}}}""")]
    public void An_empty_one_says_nothing(string json) => Assert.Null(EtcdV2Store.Read(System.Text.Encoding.UTF8.GetBytes(json)));

    [Theory]
    [InlineData("3.5.0", true, true)]
    [InlineData("3.6.0", true, false)]
    [InlineData("3.6.0", false, true)]
    public void Empty_directories_are_omitted_once_etcd_3_6_may_read_the_store(string version, bool isEmpty, bool kept)
    {
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 1);
        machine.Apply(1, 1, new() { ClusterVersionSet = new() { Ver = version } });
        machine.Apply(2, 1, new() { V2 = new() { Method = "PUT", Path = "/1/a/b", Dir = isEmpty } });
        using PinnedState state = machine.Pin();

        V2Store written = V2Store.Load(EtcdV2Store.Of(state));

        Assert.Equal((kept, machine.V2.Store.Index), (written.HasData, written.Index));
    }

    [Fact]
    public void Damage_is_named() => Assert.Throws<InvalidDataException>(static () => EtcdV2Store.Read("{\"Root\":"u8.ToArray()));

    private static void Change(StateMachine.StateMachine machine, ulong index, ConfChangeType type, Member member)
    {
        var change = new ConfChange { Type = type, NodeId = member.Id, Context = ByteString.CopyFrom(MemberJson.WriteContext(member)) };
        Assert.Null(machine.ApplyConfChange(index, 1, change, ReadOnlyMemory<byte>.Empty).Error);
    }

    private static string Text(Member member) => System.Text.Encoding.UTF8.GetString(MemberJson.WriteContext(member));
}
