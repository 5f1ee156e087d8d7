using System.Collections.Concurrent;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Protocol.Frames;

/// <summary>
/// Sends the same generated HTTP/2 frames to etcd and to EtcdNet, beside an open watch on the same connection.
/// Environment: ETCDNET_FRAME_SEEDS (the number of consecutive seeds), ETCDNET_SEED (the first).
/// </summary>
public sealed class FrameSequenceTests(ITestOutputHelper output)
{
    /// <summary>Each unanswered call takes a minute, so the run ends early after this many.</summary>
    private const int SilencesMax = 4;

    private readonly ConcurrentQueue<(Sequence, Outcome[])> _oracleRuns = [];
    private readonly ConcurrentQueue<Difference> _differences = [];
    private int _silences;

    [Fact]
    public async Task Connections_watches_and_calls_survive_whatever_they_survive_on_etcd()
    {
        int first = TestSeed.Next();
        int count = Soak.Size("ETCDNET_FRAME_SEEDS", 3 * Sequence.Cycle, soak: 2000);
        output.WriteLine($"seed {first}, {count} sequences");
        using var authority = new TestCertificates();
        await using var etcd = new FrameServer("etcd", ServerTarget.Oracle, authority);
        await using var server = new FrameServer("EtcdNet", ServerTarget.UnderTest, authority);
        // One at a time, because the servers share a certificate file.
        await etcd.StartAsync();
        await server.StartAsync();

        // Sequences that wait for a lease are mostly idle, so many of them run at a time.
        await Task.WhenAll(Enumerable.Range(0, count)
            .Select(number => Sequence.Generate((first + number) & int.MaxValue))
            .GroupBy(static sequence => sequence.WaitsForLease)
            .Select(sequences => Parallel.ForEachAsync(
                sequences,
                new ParallelOptions { MaxDegreeOfParallelism = sequences.Key ? 24 : 4 },
                (sequence, _) => CompareAsync(sequence, etcd, server))));

        var coverage = new Coverage(_oracleRuns);
        output.WriteLine($"{coverage}");
        if (!_differences.IsEmpty)
            Assert.Fail(await new FailureReport(etcd, server).WriteAsync(_differences));
        coverage.AssertSufficient();
        Assert.Equal(count, _oracleRuns.Count);
    }

    private async ValueTask CompareAsync(Sequence sequence, FrameServer etcd, FrameServer server)
    {
        if (Volatile.Read(ref _silences) >= SilencesMax)
            return;
        Outcome[][] runs = await Task.WhenAll(etcd.RunAsync(sequence), server.RunAsync(sequence));
        _oracleRuns.Enqueue((sequence, runs[0]));
        if (runs.Any(static outcomes => outcomes[^1].IsSilent))
            Interlocked.Increment(ref _silences);
        foreach (Difference difference in Difference.Find(sequence, server.Name, runs[0], runs[1]))
            _differences.Enqueue(difference);
    }
}
