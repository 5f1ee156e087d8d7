using EtcdNet.Testing.Clusters;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>Debian's etcdctl 3.4 against a cluster.</summary>
public sealed class OldClientTests
{
    [Fact]
    public async Task Every_member_accepts_its_URL_as_the_authority()
    {
        await using ProcessCluster members = await ProcessCluster.StartAsync(new());
        var old = new EtcdCtlTool(members[0], EtcdCtlPrograms.Debian);
        // For this command, etcdctl 3.4 sends each member's URL as :authority.
        Assert.Equal(3, (await old.RunJsonAsync("endpoint", "status", "--cluster")).GetArrayLength());
    }
}
