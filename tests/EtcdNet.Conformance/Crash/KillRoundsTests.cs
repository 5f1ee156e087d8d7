using System.Diagnostics;
using System.Globalization;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;

namespace EtcdNet.Conformance.Crash;

/// <summary>
/// Repeatedly sends SIGKILL to a server under concurrent writes: at random moments and during compactions, checkpoints,
/// WAL segment switches and recovery. After each restart, every acknowledged write must be at its revision, every other
/// write must be applied fully or not at all, and old revisions and hashes must be unchanged. Environment:
/// ETCDNET_KILL_ROUNDS (default 20), ETCDNET_SEED.
/// </summary>
public sealed class KillRoundsTests(ITestOutputHelper output)
{
    private const int Clients = 16;
    private readonly DuringRecovery _recovery = new();

    [Fact]
    public async Task Acknowledged_writes_survive_every_kill()
    {
        var rounds = Soak.Size("ETCDNET_KILL_ROUNDS", 20, soak: 200);
        var seed = TestSeed.Next();
        output.WriteLine($"seed {seed}, {rounds} rounds");
        var random = new Random(seed);
        await using var server = await ServerProcess.StartAsync(null, null, "--enable-v2");
        var v2 = new V2LoadClient(server.ClientUrl);
        await GrantLeasesAsync(server);
        var check = new Check(random);
        Aim[] aims = Aims();
        for (var round = 0; round < rounds; round++)
        {
            Aim aim = aims[round % aims.Length];
            if (round % 50 == 0)
                Console.Error.WriteLine($"kill round {round}, {DateTime.UtcNow:T}");
            try
            {
                await RunAsync(server, aim, check, v2, round, random);
            }
            catch (Exception e)
            {
                throw new InvalidOperationException($"seed {seed}, round {round}, {aim.Name}: {e.Message}\n{server.LogSinceStart}", e);
            }
        }

        foreach (Aim aim in aims.Distinct())
            output.WriteLine(aim.ToString());
        output.WriteLine(check.ToString());
        Assert.True(check.Acknowledged > rounds, $"only {check.Acknowledged} writes were acknowledged: the server was killed before the load began");
        Assert.True(v2.Acknowledged > rounds, $"only {v2.Acknowledged} v2 writes were acknowledged");
        Assert.True(check.Hashes >= rounds / 2, $"only {check.Hashes} hashes could be compared");
    }

    // Returns a cycle of twenty rounds that targets each phase at least once.
    private Aim[] Aims()
    {
        var (writes, compaction, stop) = (new DuringWrites(), new DuringCompaction(), new DuringCheckpoint(byVolume: false));
        var (checkpoint, segment) = (new DuringCheckpoint(byVolume: true), new DuringSegmentSwitch());
        return
        [
            writes, _recovery, compaction, writes, stop, writes, _recovery, compaction, checkpoint, writes,
            _recovery, writes, compaction, stop, writes, _recovery, compaction, writes, segment, writes,
        ];
    }

    private async Task RunAsync(ServerProcess server, Aim aim, Check check, V2LoadClient v2, int number, Random random)
    {
        var ledger = new Ledger();
        using (var client = new EtcdClient(server.ClientUrl))
        {
            var round = new KillRound(server, client, ledger, random, check.Revision, check.Compacted);
            await round.NoteHashAsync(check.Revision);
            var clients = Enumerable.Range(0, Clients).Select(i => new LoadClient(i, number, aim.Load, ledger, random.Next()).RunAsync(client)).ToArray();
            Task v2Writes = v2.RunAsync();
            Task killed = aim.KillAsync(round);
            await round.WaitForWritesAsync(random.Next(1, 50), until: killed);
            await Task.WhenAll(killed, round.NoteHashAsync(ledger.HighestRevision));
            await Task.WhenAll(clients.Append(v2Writes)).WaitAsync(TimeSpan.FromSeconds(60));
            aim.Rounds++;
            aim.Hits += aim.IsHit(round) ? 1 : 0;
        }

        var started = Stopwatch.StartNew();
        await server.StartAsync();
        _recovery.StartTime = started.Elapsed;
        await check.RunAsync(server, ledger);
        await v2.CheckAsync();
        if (aim.Load == Load.Large)
            await check.CompactAsync(server);
    }

    private static async Task GrantLeasesAsync(ServerProcess server)
    {
        using var client = new EtcdClient(server.ClientUrl);
        for (int lease = 1; lease <= LoadClient.Leases; lease++)
            Assert.Equal(lease, (await client.LeaseGrantAsync(new LeaseGrantRequest { ID = lease, TTL = 1_000_000 })).Answer.ID);
    }
}
