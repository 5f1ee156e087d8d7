using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Testing;
using EtcdNet.Testing.Permissions;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>
/// Checks random users, roles, ranges and requests against the permission rules. EtcdNet.Conformance runs the same
/// checks on etcd.
/// </summary>
public sealed class RandomPermissionTests(ITestOutputHelper output)
{
    private const int Members = 4;

    [Fact]
    public async Task Everybody_may_do_what_the_rules_say_and_nothing_else()
    {
        int seed = TestSeed.Next();
        int count = Soak.Size("ETCDNET_PERMISSION_CHECKS", 100_000, soak: 1_000_000);
        output.WriteLine($"seed {seed}");
        // Each member has its own users. The members run concurrently so that their waits overlap.
        PermissionSession[] sessions = await Task.WhenAll(Enumerable.Range(0, Members).Select(number => Task.Run(() => RunAsync(seed + number, count / Members))));
        foreach (IGrouping<string, int> outcome in sessions.SelectMany(static session => session.Outcomes).GroupBy(static one => one.Key, static one => one.Value).OrderBy(static one => one.Key, StringComparer.Ordinal))
            output.WriteLine($"{outcome.Sum(),7} {outcome.Key}");
    }

    private static async Task<PermissionSession> RunAsync(int seed, int count)
    {
        await using var world = new ClusterWorld(1) { Adjust = static options => options with { BcryptCost = 4 } };
        await world.StartAllAsync();
        using var port = new LoopbackPort();
        var session = new PermissionSession(new ServiceTarget(world[1]), new Random(seed), port.Url);
        await session.BeginAsync();
        IReadOnlyList<PermissionDifference> differences = await session.RunAsync(count);
        Assert.True(differences.Count == 0, $"seed {seed}, {differences.Count} differences:\n{string.Join('\n', differences.Take(20).Select(static one => one.Text))}");
        return session;
    }
}
