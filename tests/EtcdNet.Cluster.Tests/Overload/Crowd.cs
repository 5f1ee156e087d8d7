using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>The clients that overload the cluster, and the outcomes of their calls.</summary>
internal sealed class Crowd(ProcessCluster cluster, LoadRequest[] requests, string token)
{
    private const int SharedPerMember = 6;
    private readonly ConcurrentDictionary<(string Kind, Outcome Outcome), int> _outcomes = new();
    private readonly ConcurrentDictionary<string, int> _errors = new();

    public string[] Kinds { get; } = [.. requests.Select(static request => request.Kind).Distinct().Order()];

    public int Successes => Kinds.Sum(kind => _outcomes.GetValueOrDefault((kind, Outcome.Succeeded)));

    /// <summary>Runs a phase, at whose end all its clients vanish.</summary>
    public async Task RunAsync(LoadPhase phase, CancellationToken stop)
    {
        var random = new Random(phase.Seed);
        LoadRequest[][] choices =
        [
            .. Kinds.Where(kind => kind == (phase.Kind ?? kind))
                .Select(kind => Array.FindAll(requests, request => request.Kind == kind)),
        ];
        LoadConnection[] shared =
        [
            .. cluster.RootEndpoints.All.SelectMany(static url => Enumerable.Repeat(url, SharedPerMember))
                .Select(url => new LoadConnection(url, cluster.Security.Nameless) { IsShared = true }),
        ];
        // Connect first, so that the handshakes do not use up a short phase.
        var hello = new LoadRequest("", HttpMethod.Get, "/version");
        await Task.WhenAll(shared.Select(
            connection => new LoadCall(hello, connection, Pace.Fast, null).RunAsync(TimeSpan.FromSeconds(10), stop)));
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        end.CancelAfter(TimeSpan.FromSeconds(phase.Seconds));
        Task clients = Task.WhenAll(Enumerable.Range(0, phase.Clients).Select(
            _ => RunClientAsync(phase, choices, shared, new Random(random.Next()), end.Token)));
        await clients.WaitAsync(end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Array.ForEach(shared, static connection => connection.Dispose());
        await clients.WaitAsync(LimitedMember.Patience, stop);
    }

    /// <summary>Sends every request to a member, and repeats those that fail until all have succeeded.</summary>
    public async Task ProbeAsync(Uri member, Version version, CancellationToken stop)
    {
        using var connection = new LoadConnection(member, cluster.Security.Nameless) { Version = version };
        var clock = Stopwatch.StartNew();
        var options = new ParallelOptions { MaxDegreeOfParallelism = 3, CancellationToken = stop };
        await Parallel.ForEachAsync(requests, options, async (request, cancellation) =>
        {
            while (true)
            {
                var call = new LoadCall(request, connection, Pace.Probe, token);
                Outcome outcome = await call.RunAsync(LimitedMember.Patience / 4, cancellation);
                if (outcome == Outcome.Succeeded)
                    break;
                Assert.True(
                    clock.Elapsed < LimitedMember.Patience,
                    $"{request.Kind} {request.Path} keeps failing at {member}: {outcome} {call.Error}");
                await SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(250), cancellation);
            }
        });
    }

    /// <summary>Returns a table of the outcomes per kind, and the most frequent errors.</summary>
    public IEnumerable<string> Summary()
    {
        Outcome[] columns = Enum.GetValues<Outcome>();
        yield return $"{"",-16}" + string.Concat(columns.Select(static outcome => $"{outcome,13}"));
        foreach (string kind in Kinds)
        {
            yield return $"{kind,-16}"
                + string.Concat(columns.Select(outcome => $"{_outcomes.GetValueOrDefault((kind, outcome)),13}"));
        }

        foreach (var (error, count) in _errors.ToArray().OrderByDescending(static entry => entry.Value).Take(8))
            yield return $"{count,7} x {error.ReplaceLineEndings(" ")}";
    }

    private async Task RunClientAsync(
        LoadPhase phase, LoadRequest[][] choices, LoadConnection[] shared, Random random, CancellationToken end)
    {
        // Clients without a token have a shared connection to themselves, so that it never counts as authenticated.
        int slot = random.Next(SharedPerMember);
        LoadConnection common = shared[((phase.Member ?? random.Next(cluster.Members.Count)) * SharedPerMember) + slot];
        bool hasOwn = random.Next(100) < phase.OwnConnectionPercent;
        Version version = random.Next(2) == 0 ? HttpVersion.Version11 : HttpVersion.Version20;
        Pace pace = phase.Pace ?? LoadPhase.RandomPace(random);
        // With a large window, TCP stops the member instead of HTTP/2's flow control.
        int window = pace != Pace.SlowDownload && random.Next(2) == 0 ? 16 << 20 : 65_535;
        LoadConnection? own = null;
        while (await ThinkAsync(random, end))
        {
            // If this process starts more handshakes than it can compute, none finishes and the steady clients starve.
            while (hasOwn && own is null && ThreadPool.PendingWorkItemCount > 16 && !end.IsCancellationRequested)
                await ThinkAsync(Random.Shared, end);
            if (end.IsCancellationRequested)
                break;
            if (hasOwn)
                own ??= new LoadConnection(common.Member, cluster.Security.Nameless, window) { Version = version };
            LoadRequest[] kind = choices[random.Next(choices.Length)];
            LoadRequest request = kind[random.Next(kind.Length)];
            var call = new LoadCall(request, own ?? common, pace, slot == 0 ? null : token);
            int patience = pace == Pace.Vanishing ? random.Next(1500) : random.Next(3000, 20_000);
            Outcome outcome = await call.RunAsync(TimeSpan.FromMilliseconds(patience), end);
            if (outcome == Outcome.Disconnected && end.IsCancellationRequested)
                outcome = Outcome.Abandoned;
            _outcomes.AddOrUpdate((request.Kind, outcome), 1, static (_, count) => count + 1);
            if (outcome is Outcome.Rejected or Outcome.Disconnected)
                _errors.AddOrUpdate(call.Error!, 1, static (_, count) => count + 1);
            if (pace is Pace.Vanishing or Pace.NoDownload)
            {
                own?.Dispose();
                own = null;
            }
        }

        own?.Dispose();
    }

    private static async Task<bool> ThinkAsync(Random random, CancellationToken end)
    {
        await SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(random.Next(10, 300)), end)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return !end.IsCancellationRequested;
    }
}
