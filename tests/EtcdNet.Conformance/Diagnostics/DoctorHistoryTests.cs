using EtcdNet.Conformance.Commands;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>Status and doctor on separate and diverged clusters.</summary>
public sealed class DoctorHistoryTests
{
    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task Separate_clusters_are_an_error_even_with_the_same_IDs(string product)
    {
        ServerTarget target = DoctorClient.Target(product);
        using var directory = new TempDirectory();
        // The IDs derive from the flags of the first start.
        ServerPlace place = ServerPlace.OnLoopback("a");
        await using (ServerProcess first = ServerProcess.Create(target, place, directory.At("twin")))
        {
            await first.StartAsync();
            await first.TerminateAsync();
        }
        await using ServerProcess one = ServerProcess.Create(target, place);
        await using ServerProcess twin =
            ServerProcess.Create(target, ServerPlace.OnLoopback("a"), directory.At("twin"));
        await using ServerProcess other = ServerProcess.Create(target, ServerPlace.OnLoopback("b"));
        await Task.WhenAll(one.StartAsync(), twin.StartAsync(), other.StartAsync());

        await UntilErrorAsync("history", "different clusters", one, other);
        await UntilErrorAsync("history", "", one, twin);
        await new DoctorClient("--endpoints", $"{one.Endpoint},{twin.Endpoint}").CureAsync("split", async fix =>
        {
            await fix.RunAsync();
            await twin.KillAsync();
            fix.Doctor = DoctorClient.Of(one);
        });
    }

    // EtcdNet members that were restored with different options need not form a cluster at all.
    [Fact]
    public async Task A_revision_bump_on_one_etcd_member_is_an_error()
    {
        ServerTarget target = DoctorClient.Target("etcd");
        using var directory = new TempDirectory();
        await using (ServerProcess source = await ServerProcess.StartAsync(target, null, "--backend-batch-limit=1"))
        {
            await EtcdNetCommand.RetryAsync("put", "key", "value", "--endpoints", source.Endpoint);
            await EtcdNetCommand.SucceedAsync("snapshot", "save", directory.At("db"), "--endpoints", source.Endpoint);
        }
        await using var group = await ProcessCluster.CreateAsync(new() { Target = target });
        foreach (ServerPlace place in group.Places)
        {
            string[] bump = place.Name == "m2" ? ["--bump-revision=1000", "--mark-compacted"] : [];
            CommandResult restored = await Command.RunAsync(EtcdNetCommand.EtcdUtl,
            [
                "snapshot", "restore", directory.At("db"), "--data-dir", group.At(place.Name),
                .. EtcdNetCommand.FlagsOf(place), .. bump,
            ]);
            Assert.True(restored.ExitCode == 0, restored.Error);
        }
        await group.StartAllAsync();

        await UntilErrorAsync("divergence", "The revisions have diverged", group[0]);
    }

    /// <summary>Waits until both commands report an error.</summary>
    private static async Task UntilErrorAsync(string check, string text, params ServerProcess[] members)
    {
        var doctor = new DoctorClient("--endpoints", string.Join(',', members.Select(static one => one.Endpoint)));
        await doctor.UntilAsync(check, "error", text);
        await Deadline.UntilAsync(
            async () => await doctor.RunAsync("status") is { ExitCode: 1 } status
                && status.Lines.Contains($"ERROR    {check}"),
            DoctorClient.Limit);
    }
}
