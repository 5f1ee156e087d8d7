using EtcdNet.Testing;

namespace EtcdNet.Raft.Tests.Chaos;

/// <summary>
/// Checks Raft's safety properties under random faults. To repeat a failing seed, set ETCDNET_SEED=n and
/// ETCDNET_CHAOS_RUNS=1.
/// </summary>
public sealed class ChaosTests
{
    private const int Seeds = 60;

    [Fact]
    public void Promises_hold_under_faults_and_all_catch_up_afterwards()
    {
        var (first, count) = (TestSeed.Next(), Soak.Size("ETCDNET_CHAOS_RUNS", Seeds, soak: 10 * Seeds));
        var (applied, reads) = (0, 0);
        for (var i = 0; i < count; i++)
        {
            var world = new ChaosWorld(first + i);
            try
            {
                world.Run(6_000);
            }
            catch (Exception e)
            {
                Assert.Fail($"seed {first + i}: {e}");
            }

            (applied, reads) = (applied + world.AppliedEntries, reads + world.ReadsServed);
        }

        // Guard against runs that pass because they made no progress.
        Assert.True(count == 1 || applied > 5 * count, $"only {applied} entries applied in {count} runs");
        Assert.True(count == 1 || reads > count, $"only {reads} reads served in {count} runs");
    }
}
