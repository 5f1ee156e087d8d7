using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Budgets;

/// <summary>The native executable starts again in its own process to fit its gen0 budget to a memory limit.</summary>
public sealed class Gen0BudgetTests
{
    private const string Variable = "DOTNET_GCGen0MaxBudget";

    [Theory]
    [InlineData("C000000", null, "A00000")]
    [InlineData("30000000", null, "2000000")]
    [InlineData("30000000", "800000", "800000")]
    public async Task A_member_gets_its_budget_and_keeps_its_name_and_arguments(
        string heapLimit, string? configured, string expected)
    {
        ServerTarget.RequireNative();
        using var directory = new TempDirectory();
        string link = File.CreateSymbolicLink(directory.At("etcd"), ServerTarget.EtcdNet.Binary).FullName;
        var environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = heapLimit };
        if (configured is not null)
            environment[Variable] = configured;
        await using var server = ServerProcess.Create(
            ServerTarget.EtcdNet with { Binary = link },
            ServerPlace.OnLoopback("default") with { Environment = environment }, null,
            "--cors", "", "--initial-cluster-token", "two wörds");
        await server.StartAsync();

        Assert.Contains($"{Variable}={expected}", await ReadAsync("environ"));
        Assert.Equal(["etcd\n"], await ReadAsync("comm"));
        string[] words = [link, .. server.Arguments, ""];
        Assert.Equal(words, await ReadAsync("cmdline"));
        Assert.Equal(0, await server.TerminateAsync());

        async Task<string[]> ReadAsync(string file) =>
            (await File.ReadAllTextAsync($"/proc/{server.Id}/{file}")).Split('\0');
    }
}
