using EtcdNet.Conformance.Differential.Sessions;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Differential;

/// <summary>
/// Runs the differential test with authentication. Several clients manage users and roles, and call the KV, lease,
/// watch and admin APIs with different users' tokens. Environment: ETCDNET_DIFFERENTIAL_REQUESTS (this test sends a
/// quarter of that number), ETCDNET_SEED.
/// </summary>
public sealed class AuthDifferentialTests(ITestOutputHelper output)
{
    private const int Clients = 4;
    private const int RenewEvery = 150;

    /// <summary>The number of requests that triggers every known difference with any seed.</summary>
    private const int EnoughForAll = 20_000;

    [Fact]
    public async Task Users_may_do_what_etcd_lets_them_do()
    {
        int count = Soak.Size("ETCDNET_DIFFERENTIAL_REQUESTS", 20_000, soak: 200_000) / 4;
        int seed = TestSeed.Next();
        // Use the minimum bcrypt cost, since this test is about permissions and not password strength.
        await using World world = await World.StartAsync(ServerTarget.UnderTest, seed, Clients, "--bcrypt-cost", "4", "--auth-token", "simple");
        output.WriteLine($"seed {seed}, {count} requests, {world.Right.Server.Target.Name} against {world.Left.Server.Target.Name}");
        try
        {
            await RunAsync(world, count);
        }
        catch (Exception e)
        {
            throw new InvalidOperationException($"seed {seed}, after {world.Requests} requests: {e.Message}\nThe last requests:\n{world.Last}", e);
        }

        Report.Write(output, world);
        int Times(string ending) => world.Outcomes.Where(one => one.Key.EndsWith(ending, StringComparison.Ordinal)).Sum(static one => one.Value);
        Assert.True(Times("permission denied") > count / 20, "hardly anything was forbidden");
        Assert.True(Times(" OK") > count / 4, "hardly anything was allowed");
        if (world.Right.Server.Target.IsEtcdNet && count >= EnoughForAll)
            Report.AssertAllMet(world, KnownDifferences.Auth);
    }

    private static async Task RunAsync(World world, int count)
    {
        var book = new AuthBook();
        AuthSession[] sessions = [.. Enumerable.Range(0, Clients).Select(client => new AuthSession(world, client, book))];
        await book.EnableAsync(world, 0);
        for (var i = 0; world.Requests < count; i++)
        {
            await sessions[world.Random.Next(Clients)].StepAsync();
            // Changing root's password invalidates its tokens, and root may have lost its role while auth was disabled.
            if (i % RenewEvery == 0)
                await book.EnableAsync(world, 0);
        }

        for (long revision = world.Store.Compacted + 1; revision <= world.Store.Revision; revision += 1 + (world.Store.Revision - world.Store.Compacted) / 10)
            await world.CallAsync(0, "HashKV", new HashKVRequest { Revision = revision }, book.Root);
    }
}
