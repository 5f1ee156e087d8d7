using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>
/// Runs etcdctl, python-etcd and node-etcd against one cluster and kills its leader. The scripts contain the
/// assertions.
/// </summary>
public sealed class V2ClientTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task V2_clients_keep_working_after_the_leader_is_killed()
    {
        Require.Program(EtcdCtlPrograms.Debian);
        await using var cluster =
            await ProcessCluster.StartAsync(new() { Flags = ["--enable-v2", "--strict-reconfig-check=false"] });
        string[] endpoints = await cluster.EndpointsFromLeaderAsync();
        await using Command python =
            Command.Start(ClientLibraries.Python("etcd"), [Script("python/v2.py"), .. endpoints]);
        string modules = ClientLibraries.NodeModules();
        await using Command node = Command.Start(
            "node", [Script("node/v2.cjs"), .. endpoints], new Dictionary<string, string> { ["NODE_PATH"] = modules });
        await ExpectAsync("ready", python, node);

        // etcdctl starts last, because it adds a member and the other scripts count the members.
        string unusedPeer = ServerPlace.OnLoopback("extra").PeerUrl;
        await using Command etcdctl =
            Command.Start("bash", [Script("etcdctl/v2.sh"), EtcdCtlPrograms.Debian, unusedPeer, .. endpoints]);
        await ExpectAsync("ready", etcdctl);

        await cluster.KillLeaderAsync();
        await ResumeAsync(python, node, etcdctl);
        await ExpectAsync("done", python, node, etcdctl);

        await ResumeAsync(etcdctl);
        CommandResult authentication = await etcdctl.FinishAsync(s_limit);
        Assert.True(authentication.ExitCode == 0, authentication.Error);
    }

    private static string Script(string name) => Path.Combine(AppContext.BaseDirectory, "clients", name);

    private static async Task ExpectAsync(string line, params Command[] scripts)
    {
        foreach (Command script in scripts)
            Assert.Equal(line, await script.ReadLineAsync(s_limit));
    }

    private static async Task ResumeAsync(params Command[] scripts)
    {
        foreach (Command script in scripts)
        {
            await script.Input.WriteLineAsync();
            await script.Input.FlushAsync();
        }
    }
}
