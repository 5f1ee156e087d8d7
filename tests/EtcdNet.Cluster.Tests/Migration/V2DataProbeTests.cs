using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Migration;

/// <summary>Tests that <c>etcdnet migrate plan</c> finds the v2 keys of a real server.</summary>
public sealed class V2DataProbeTests
{
    private const string Blocker = "the cluster has v2 data";

    [Theory]
    [InlineData("etcdnet")]
    [InlineData("etcd")]
    public async Task A_v2_key_blocks_the_plan_and_an_empty_v2_store_does_not(string target)
    {
        await using ServerProcess server = await ServerProcess.StartAsync(
            target == "etcd" ? ServerTarget.EtcdNet : ServerTarget.Oracle, null, "--enable-v2");
        Assert.DoesNotContain(Blocker, await PlanAsync(server, target), StringComparison.Ordinal);

        using var http = new HttpClient();
        using HttpResponseMessage put = await http.PutAsync(new Uri(server.ClientUrl, "/v2/keys/a?value=1"), null);
        put.EnsureSuccessStatusCode();
        Assert.Contains(Blocker, await PlanAsync(server, target), StringComparison.Ordinal);
    }

    private static async Task<string> PlanAsync(ServerProcess server, string target)
    {
        string[] version = target == "etcd" ? ["--etcd-version", "3.6"] : [];
        CommandResult plan = await Command.RunAsync(
            ServerTarget.EtcdNet.Binary,
            ["migrate", "plan", "--to", target, .. version, "--endpoints", server.Endpoint, "-w", "json"]);
        // A single member always has this blocker, which shows that the command reached the server.
        Assert.Contains("loses its quorum", plan.Output + plan.Error, StringComparison.Ordinal);
        return plan.Output;
    }
}
