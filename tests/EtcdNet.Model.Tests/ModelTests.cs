using System.Globalization;
using EtcdNet.Testing;

namespace EtcdNet.Model.Tests;

/// <summary>
/// Compares random requests, watchers and restarts with the reference model. Configure with ETCDNET_MODEL_OPERATIONS
/// (default 200,000) and ETCDNET_SEED. For millions of operations, use <c>dotnet run -c Release --project
/// tests/EtcdNet.Model</c>.
/// </summary>
public sealed class ModelTests(ITestOutputHelper output)
{
    [Fact]
    public void Every_answer_is_that_of_a_list_of_all_versions()
    {
        int operations = Soak.Size("ETCDNET_MODEL_OPERATIONS", 200_000, soak: 1_000_000);
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}, {operations} operations");
        var run = new ModelRun(seed, operations);
        string? failure = run.Run(threads: 2);
        Assert.True(failure is null, failure);
        output.WriteLine(run.Tally.ToString());
        Assert.True(run.Tally.Revisions > operations / 8, "hardly anything was written");
        Assert.True(run.Tally.Refusals > operations / 100, "hardly anything was refused");
        Assert.True(run.Tally.Events > operations / 50, "hardly anything was watched");
        Assert.True(run.Tally.Compactions > operations / 500, "hardly anything was compacted");
        Assert.True(run.Tally.FromCheckpoint > operations / 20_000, "hardly any start found a checkpoint");
        Assert.True(run.Tally.FromSavedIndex > 0, "no start loaded a saved index");
        Assert.All(Enum.GetValues<Arrival>(), arrival => Assert.True(run.Tally.CountOf(arrival) > 0));
    }
}
