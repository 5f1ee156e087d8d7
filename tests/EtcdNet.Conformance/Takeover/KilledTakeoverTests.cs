using EtcdNet.Conformance.Crash;
using EtcdNet.Conformance.Maintenance;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Takeover;

/// <summary>
/// Sends SIGKILL at random moments during the import of etcd's data, until it succeeds. ETCDNET_KILL_ROUNDS sets the
/// number of rounds.
/// </summary>
public sealed class KilledTakeoverTests(ITestOutputHelper output) : IDisposable
{
    private const int KillsMax = 6;
    private readonly EtcdDirectory _etcd = new();

    public void Dispose() => _etcd.Dispose();

    [Fact]
    public async Task It_begins_again_or_goes_on_and_nothing_is_lost()
    {
        ServerTarget.RequireEtcdNet();
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        await using ServerProcess etcd = _etcd.Create(ServerTarget.Oracle, "etcd");
        await etcd.StartAsync();
        using var client = new EtcdClient(etcd.ClientUrl);
        await ServerContents.FoundAsync(client, random, 20_000);
        (long compacted, long last) = await ServerContents.FillAsync(client, random, 20_000, txns: 40);
        await etcd.TerminateAsync();
        await etcd.StartAsync();
        string expected = await ServerContents.ReportAsync(client, compacted + 1, last);
        await etcd.TerminateAsync();
        int kills = 0;
        for (int round = Soak.Size("ETCDNET_KILL_ROUNDS", 3, soak: 20); round > 0; round--)
        {
            string directory = await _etcd.CopyAsync(etcd, $"round{round}");
            await using ServerProcess member = _etcd.Create(ServerTarget.UnderTest, directory);
            kills += await KillAsync(member, random);
            await member.StartAsync();
            Assert.Equal(expected, await ServerContents.ReportAsync(client, compacted + 1, last));
            CommandResult difference = await Command.RunAsync(
                "diff", ["-r", $"{etcd.DataDirectory}/member", $"{directory}/fixtures/etcdnet/etcd-member"]);
            Assert.True(difference.ExitCode == 0, difference.Output + difference.Error);
            await member.KillAsync();
            Directory.Delete(directory, recursive: true);
        }
        output.WriteLine($"{kills} kills");
        Assert.True(kills > 0, "it was never killed before it was done");
    }

    /// <summary>Starts the member repeatedly, and kills it each time it has written a random number of bytes.</summary>
    private static async Task<int> KillAsync(ServerProcess member, Random random)
    {
        for (int kills = 0; kills < KillsMax; kills++)
        {
            long bytes = random.Next(30 << 20);
            member.Launch();
            string staging = Path.Combine(member.DataDirectory, "unfinished-import");
            await Deadline.UntilAsync(
                () => Task.FromResult(member.IsReady || BytesOnDisk.Of(staging) >= bytes), TimeSpan.FromSeconds(60));
            bool isDone = member.IsReady;
            await member.KillAsync();
            if (isDone)
                return kills;
        }
        return KillsMax;
    }
}
