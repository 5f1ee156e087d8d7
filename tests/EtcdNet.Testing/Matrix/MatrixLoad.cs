using System.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Testing.Matrix;

/// <summary>
/// The clients of one row: register clients, a writer of values that exceed the MTU, watches and leases. A third of
/// the watches and leases imitate the Go client and start on one member each. The others are etcdctl processes, half
/// with a password, which they present again for each new stream. Not thread-safe.
/// </summary>
public sealed class MatrixLoad : IAsyncDisposable
{
    private const int LargeBytes = 4096;
    private const int CallsToWarmUp = 20;
    private const int CallsToProve = 2 * FaultMatrix.Size;
    private static readonly TimeSpan s_pace = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(90);
    private readonly ProcessCluster _cluster;
    private readonly MatrixRow _row;
    private readonly Endpoints _endpoints;
    private readonly CallLog _log;
    private readonly CancellationTokenSource _stopCalls = new();
    private readonly CancellationTokenSource _stopFlood = new();
    private readonly CancellationTokenSource _stopStreams = new();
    private readonly List<GoClient> _clients = [];
    private readonly List<string> _callers = [];
    private readonly List<RegisterClient> _registers = [];
    private readonly List<MatrixWatch> _watches = [];
    private readonly List<MatrixLease> _leases = [];
    private readonly List<Task> _calls = [];
    private readonly List<Task> _flood = [];
    private readonly List<Task> _streams = [];

    internal MatrixLoad(ProcessCluster cluster, MatrixRow row, Endpoints endpoints, CallLog log) =>
        (_cluster, _row, _endpoints, _log) = (cluster, row, endpoints, log);

    /// <summary>Whether each client knows only the endpoint on which it starts.</summary>
    internal bool HasOneEndpoint { get; init; }

    /// <summary>
    /// The leases that expired or that the Go client gives up. It gives up every lease in a pause that exceeds the TTL,
    /// whatever the server does, so only expiry counts then.
    /// </summary>
    internal int LostLeases => _leases.Count(lease => lease.HasEnded || (lease.WasOverdue && !_row.IsPause));

    internal int LostWatches => _watches.Count(static watch => watch.WasLost);

    internal int WatchesLostWithLeader => _watches.Count(static watch => watch.WasLostWithLeader);

    /// <summary>
    /// Waits until, since now and since the last failed call, every client has completed two rounds over the members,
    /// every watch has received an event and every remaining lease has been renewed.
    /// </summary>
    /// <param name="silentHosts">The hosts of members whose watches need not receive events.</param>
    public Task WorksAsync(params string[] silentHosts) =>
        WorksAsync(CallsToProve, Stopwatch.GetTimestamp(), silentHosts);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (_stopStreams.IsCancellationRequested)
            return;
        CancellationTokenSource[] stops = [_stopCalls, _stopFlood, _stopStreams];
        await Task.WhenAll(stops.Select(static stop => stop.CancelAsync()));
        // The methods that verify a row report the errors of these tasks.
        await Task.WhenAll([.. _calls, .. _flood, .. _streams]).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _registers.ForEach(static client => client.Dispose());
        _clients.ForEach(static client => client.Dispose());
        _stopCalls.Dispose();
        _stopFlood.Dispose();
        _stopStreams.Dispose();
    }

    /// <summary>Starts all clients and waits until they work.</summary>
    internal async Task StartAsync(int phase, int seed, long firstRevision)
    {
        long start = Stopwatch.GetTimestamp();
        var (registers, progress, random) = (new Registers(phase), new LoadProgress(), new Random(seed + phase));
        for (int i = 0; i < FaultMatrix.Size; i++)
        {
            // Two callers share each connection, so that a retry can reach the same member again.
            GoClient shared = Connect($"caller{i}", i);
            _callers.Add(shared.Name);
            _registers.AddRange(Enumerable.Range(0, 2).Select(n =>
                new RegisterClient($"p{phase}c{i}.{n}", random.Next(), _endpoints, registers, progress)
                {
                    Pace = s_pace, Through = shared,
                }));
            await StartStreamsAsync(i, firstRevision);
        }

        _calls.AddRange(_registers.Select(client => client.RunAsync(_stopCalls.Token)));
        _callers.Add("large");
        _calls.Add(PutAsync(Connect("large", 0), "large", LargeBytes, s_pace, _stopCalls.Token));
        await WorksAsync(CallsToWarmUp, start, []);
    }

    /// <summary>Returns the number of leases and watches that were lost so far, and stops counting them.</summary>
    internal int TakeLosses()
    {
        int watches = LostWatches;
        _watches.ForEach(static watch => watch.ForgetLosses());
        return watches + _leases.RemoveAll(static lease => lease.HasEnded);
    }

    /// <summary>Adds writers that never pause.</summary>
    internal Task FloodAsync(int writers)
    {
        GoClient client = Connect("flood", 0);
        for (int i = 0; i < writers; i++)
            _flood.Add(PutAsync(client, $"flood/{i}", 256, TimeSpan.Zero, _stopFlood.Token));
        return Task.CompletedTask;
    }

    internal async Task EndFloodAsync()
    {
        await _stopFlood.CancelAsync();
        await Task.WhenAll(_flood);
    }

    /// <summary>Stops the unary calls and returns the operations on the registers.</summary>
    internal async Task<List<ClientOperation>> StopCallsAsync()
    {
        await _stopCalls.CancelAsync();
        await Task.WhenAll(_calls);
        return [.. _registers.SelectMany(static client => client.Operations)];
    }

    /// <summary>Verifies that every watch receives exactly the given events, and records the late ones.</summary>
    internal async Task VerifyWatchesAsync(List<ClientOperation> operations, List<StoreEvent> truth)
    {
        long last = truth[^1].Revision;
        await UntilAsync(() => _watches.Where(watch => watch.Events.Last < last).Select(static watch => watch.Name));
        foreach (MatrixWatch watch in _watches)
        {
            watch.Events.TakeAndCompare(last, truth);
            watch.ReportDelays(operations);
        }
    }

    private static async Task PutAsync(GoClient client, string key, int bytes, TimeSpan pause, CancellationToken stop)
    {
        var put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[bytes]) };
        while (!stop.IsCancellationRequested)
        {
            await client.CallAsync<PutResponse>("KV/Put", put);
            await SimulatedDelay.PassAsync(pause, CancellationToken.None);
        }
    }

    private async Task StartStreamsAsync(int turn, long firstRevision)
    {
        CancellationToken stop = _stopStreams.Token;
        _streams.Add(Watch("watch").FollowAsync(Connect($"watch{turn}", turn), stop));
        _streams.Add((await LeaseAsync("lease")).KeepAsync(Connect($"lease{turn}", turn), stop));
        // etcdctl tends to use the endpoint that it connects to first.
        Endpoints known = EndpointsOf(turn);
        IEnumerable<string> urls = known.All.Select((_, i) => known.Choose(turn + i).OriginalString);
        string[] flags = ["--endpoints", string.Join(',', urls), "--dial-timeout=60s", .. _cluster.Security.RootFlags];
        string[] login = [.. flags, "--user", $"root:{ClusterSecurity.Password}"];
        string etcdctl = ServerTarget.Oracle.Tool("etcdctl");
        foreach ((string kind, string[] common) in new[] { ("etcdctl", flags), ("etcdctl-password", login) })
        {
            _streams.Add(Watch($"{kind}-watch").FollowAsync(Start, stop));
            if (!_row.IsPause)
                _streams.Add((await LeaseAsync($"{kind}-lease")).KeepAsync(Start, stop));

            Command Start(string[] arguments) => Command.Start(etcdctl, [.. common, .. arguments]);
        }

        MatrixWatch Watch(string kind)
        {
            _watches.Add(new MatrixWatch($"{kind}{turn}", firstRevision, _log));
            return _watches[^1];
        }

        async Task<MatrixLease> LeaseAsync(string kind)
        {
            var grant = new LeaseGrantRequest { TTL = MatrixLease.Seconds };
            long id = (await _cluster.Members[turn].CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", grant)).ID;
            _leases.Add(new MatrixLease($"{kind}{turn}", id, _log));
            return _leases[^1];
        }
    }

    private Endpoints EndpointsOf(int turn) =>
        HasOneEndpoint ? new Endpoints([_endpoints.Choose(turn)]) { Tls = _endpoints.Tls } : _endpoints;

    private GoClient Connect(string name, int turn)
    {
        // If all members are slow, only a patient client can work.
        bool isPatient = _row is { Scope: FaultScope.All, IsPause: false };
        var limit = TimeSpan.FromSeconds(isPatient ? 25 : 5);
        _clients.Add(new GoClient(name, EndpointsOf(turn), turn, _log) { CallLimit = limit });
        return _clients[^1];
    }

    private Task WorksAsync(int calls, long start, string[] silentHosts) => UntilAsync(() =>
    {
        long since = Math.Max(start, _log.LastFailure);
        return
        [
            .. _callers.Where(caller => _log.SuccessesSince(caller, since) < calls),
            .. _watches.Where(watch => watch.LastArrival < since)
                .Where(watch => !silentHosts.Any(host => watch.Host is null || watch.Host == host))
                .Select(static watch => watch.Name),
            .. _leases.Where(lease => !lease.HasEnded && lease.LastRenewal < since).Select(static lease => lease.Name),
        ];
    });

    /// <summary>Waits until no client is behind, and rethrows the error of any that has failed.</summary>
    private async Task UntilAsync(Func<IEnumerable<string>> behind)
    {
        try
        {
            await Deadline.UntilAsync(
                async () =>
                {
                    await Task.WhenAll(_calls.Concat(_streams).Where(static task => task.IsFaulted));
                    return !behind().Any();
                },
                s_limit);
        }
        catch (TimeoutException error)
        {
            throw new TimeoutException($"these clients do not work steadily: {string.Join(' ', behind())}", error);
        }
    }
}
