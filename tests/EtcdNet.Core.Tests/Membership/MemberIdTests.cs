using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Core.Tests.Membership;

public sealed class MemberIdTests
{
    [Fact]
    public async Task A_URL_can_be_added_again_in_the_second_of_its_removal()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        ClusterService cluster = world[1].Services.Cluster;
        var add = new MemberAddRequest { PeerURLs = { "http://m9:2380" }, IsLearner = true };
        HashSet<ulong> ids = [];

        for (int round = 0; round < 10; round++)
        {
            ulong id = (await cluster.MemberAddAsync(add, new CallContext())).Member.ID;
            await cluster.MemberRemoveAsync(new() { ID = id }, new CallContext());
            Assert.True(ids.Add(id));
        }
    }
}
