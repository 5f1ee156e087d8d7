using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>A cluster whose members use different transports, as during a rolling change of the flag.</summary>
[Trait("repeat", "epoll")]
public sealed class MixedTransportsTests
{
    private static readonly string[] s_transports = ["kestrel", "epoll", "kestrel"];

    [Fact]
    public async Task Members_with_different_transports_replicate_and_serve_old_clients()
    {
        await using ProcessCluster members = await ProcessCluster.StartAsync(new()
        {
            Targets = [.. s_transports.Select(static transport => ServerTarget.EtcdNet with { Transport = transport })],
        });
        foreach ((ServerProcess member, string transport) in members.Zip(s_transports))
        {
            Assert.Contains($"\"etcdnet-transport\":\"{transport}\"", member.Log, StringComparison.Ordinal);
            await new EtcdCtlTool(member, EtcdCtlPrograms.Newer).RunAsync("put", $"key/{member.Endpoint}", transport);
        }

        var old = new EtcdCtlTool(members[0], EtcdCtlPrograms.Debian);
        Assert.Equal(3, (await old.RunJsonAsync("get", "key/", "--prefix")).GetProperty("count").GetInt32());
        // For this command, etcdctl 3.4 sends each member's URL as :authority.
        Assert.Equal(3, (await old.RunJsonAsync("endpoint", "status", "--cluster")).GetArrayLength());
    }
}
