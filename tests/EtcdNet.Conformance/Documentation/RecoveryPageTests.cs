using EtcdNet.Conformance.Packages;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Documentation;

/// <summary>Runs the manual's procedures as root on hosts that <c>etcdnet init</c> has set up.</summary>
public sealed class RecoveryPageTests
{
    public static TheoryData<string> Ways => [.. Soak.Rows(["recover"], "snapshot")];

    [Fact]
    public Task Each_procedure_keeps_the_keys_the_owner_of_the_files_and_authentication() => FollowAsync(
        "recover-hosts",
        "operations/backup-restore", "operations/recovery", "operations/migration", "reference/backups",
        "operations/secure-maintenance");

    [Theory]
    [MemberData(nameof(Ways))]
    public Task An_arbiter_and_a_replica_are_set_up_and_the_replica_becomes_the_cluster(string way) =>
        FollowAsync($"topology-hosts {way}", "operations/topologies", "operations/secure-maintenance");

    [Fact]
    public Task Kubernetes_lists_the_store_after_each_restore_with_automatic_joining() =>
        FollowAsync("joining-hosts", "operations/recovery");

    [Fact]
    public Task Kubernetes_lists_lost_objects_after_a_restore_that_keeps_the_revisions() => FollowAsync("stale-hosts");

    private static async Task FollowAsync(string command, params string[] pages)
    {
        Require.Root();
        Require.Mounts();
        Require.Probe("needs network and PID namespaces", "unshare --net --pid --fork --mount-proc ip link set lo up");
        Require.Program("curl");
        Witness.Require();
        using var directory = new TempDirectory();
        foreach (string page in pages.Prepend("operations/secure-cluster"))
        {
            string[] lines = await File.ReadAllLinesAsync($"{PackageScript.Repository}/docs/{page}.md");
            foreach (var section in CodeBlock.Read(lines).GroupBy(static block => block.Section.TrimStart('#', ' ')))
            {
                foreach ((int index, CodeBlock block) in section.Index())
                    await File.WriteAllLinesAsync(directory.At($"{section.Key} {index + 1}"), block.Lines);
            }
        }

        string[] words = command.Split(' ');
        CommandResult result = await Command.RunAsync(
            "unshare",
            [
                "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
                $"{PackageScript.Repository}/tests/EtcdNet.Conformance/Documentation/{words[0]}",
                directory.Path, ServerTarget.EtcdNet.Binary, ServerTarget.Oracle.Binary, .. words[1..],
            ],
            limit: TimeSpan.FromMinutes(9));

        Assert.True(result.ExitCode == 0, result.Output + result.Error);
        Assert.Equal("All procedures work.", result.Lines[^1]);
    }
}
