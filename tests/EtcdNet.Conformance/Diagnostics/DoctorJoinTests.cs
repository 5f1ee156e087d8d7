using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>Status, health and doctor on members with <c>--etcdnet-join</c>.</summary>
public sealed class DoctorJoinTests
{
    [Fact]
    public async Task Waiting_members_say_what_they_wait_for()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        string[] flags = await FlagsAsync(cluster, string.Join(',', cluster.Places.Select(static p => p.PeerUrl)));
        await cluster.Members[0].LaunchAsync(flags);
        await cluster.Members[1].LaunchAsync(flags);
        var doctor = new DoctorClient(
            "--endpoints", $"{cluster[0].Endpoint},{cluster[1].Endpoint}", "--user", "root:secret");
        var overview = await doctor.UntilAsync(all => all.Members.All(
            member => member.Role == "waiting" && member.Error.Contains(cluster.Places[2].PeerUrl)));
        Assert.All(overview.Findings, static finding => Assert.True(finding.Problem is "" or "join-waiting"));
        foreach (string command in (string[])["status", "health"])
        {
            CommandResult result = await doctor.RunAsync(command, "--command-timeout", "20s");
            Assert.Equal(1, result.ExitCode);
            Assert.Contains("waiting to join a cluster: ", result.Output + result.Error);
        }

        Assert.Contains("a member that is waiting to join", (await doctor.RunAsync("get", "key")).Error);
        await doctor.CureAsync("join-waiting", async fix =>
        {
            await fix.RunAsync();
            await cluster.Members[2].StartAsync(flags);
        });
    }

    [Fact]
    public async Task A_cluster_that_has_outgrown_its_list_gets_a_new_one()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        string[] flags = await FlagsAsync(cluster, cluster.Places[0].PeerUrl);
        await cluster.Members[0].StartAsync(flags);
        await cluster.Doctor.CureAsync("voter-to-join", async fix =>
        {
            await cluster.Members[1].StartAsync(flags);
            await cluster.Members[2].StartAsync(flags);
            await fix.RunAsync();
        });
        await cluster.Doctor.CureAsync("join-list-short", async fix =>
        {
            await fix.RunAsync();
            Assert.Contains("remove any flag for the same setting", fix.Finding.Fix);
            foreach (ClusterMember member in cluster.Members)
            {
                member.Place = member.Place with { Environment = fix.Exported };
                await member.StartAsync(flags[2..]);
            }
        });
    }

    private static async Task<string[]> FlagsAsync(ProcessCluster cluster, string list)
    {
        await File.WriteAllTextAsync(cluster.At("token"), "the token of this test cluster");
        return ["--etcdnet-join", list, "--etcdnet-join-token-file", cluster.At("token")];
    }
}
