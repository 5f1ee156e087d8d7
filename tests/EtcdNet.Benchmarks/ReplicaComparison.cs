using System.Diagnostics;
using System.Globalization;
using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Benchmarks;

/// <summary>Measures what replicas cost and save the leader of three voters, under a steady rate of puts.</summary>
internal static class ReplicaComparison
{
    private const int Watchers = 10_000;
    private const int Connections = 10;
    private const int StreamsPerConnection = 100;
    private const int Clients = 10;
    private const int Puts = 5000;
    private const int PrefixPuts = 200;

    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(10);
    private static readonly ByteString s_value = ByteString.CopyFrom(new byte[256]);

    private static readonly Setup[] s_setups =
    [
        new("No replica", 0),
        new("No replica, watchers on the leader", 0, Place.Leader),
        new("No replica, watchers on grpc-proxy", 0, Place.Proxy),
        new("One replica", 1),
        new("One replica with the watchers", 1, Place.Replica),
        new("One frozen replica", 1) { IsFrozen = true },
        new("One replica 100 ms away", 1) { IsDistant = true },
        new("Three replicas", 3),
        new("Five replicas", 5),
    ];

    private enum Place
    {
        None,
        Leader,
        Replica,
        Proxy,
    }

    /// <summary>Prints the medians of the given number of rounds, for all setups or the numbered ones.</summary>
    public static async Task RunAsync(string[] arguments)
    {
        int[] numbers = [.. arguments.Select(static text => int.Parse(text, CultureInfo.InvariantCulture))];
        int rounds = numbers is [var first, ..] ? first : 3;
        Setup[] setups = numbers.Length < 2 ? s_setups : [.. numbers[1..].Select(static n => s_setups[n - 1])];
        List<(Setup Setup, double[] Figures)> results = [];
        for (int round = 0; round < rounds; round++)
        {
            foreach (Setup setup in setups)
            {
                results.Add((setup, await MeasureAsync(setup)));
                await Console.Error.WriteLineAsync($"{setup.Name}: {Row(results[^1].Figures)}");
            }
        }
        Console.WriteLine(
            "| Setup | Leader's CPU per put, µs | Put p99, ms | CPU per event, µs: own keys | One prefix |");
        foreach (var runs in results.GroupBy(static result => result.Setup, static result => result.Figures))
        {
            IEnumerable<double> medians = Enumerable.Range(0, runs.First().Length)
                .Select(column => runs.Select(figures => figures[column]).Order().ElementAt(rounds / 2));
            Console.WriteLine($"| {runs.Key.Name} | {Row(medians)} |");
        }

        static string Row(IEnumerable<double> figures) => string.Join(" | ", figures.Select(static f => $"{f:0.00}"));
    }

    private static async Task<double[]> MeasureAsync(Setup setup)
    {
        // Only the replica's responses pass through its proxy, which delays them by half of this time.
        await using var proxies = new PeerProxies(TimeSpan.FromMilliseconds(200));
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Target = ServerTarget.EtcdNet,
            Replicas = setup.Replicas,
            Configure = member =>
            {
                if (member.IsReplica && setup.IsDistant)
                    proxies.Attach(member);
            },
        });
        ServerProcess leader = (await cluster.LeaderAsync()).Server;
        await PutAsync(leader, Puts / 5);
        if (setup.IsFrozen)
            await cluster.Replicas[0].Server.FreezeAsync();
        if (setup.Watchers == Place.None)
            return await PutAsync(leader, Puts);
        if (setup.Watchers == Place.Proxy)
            return await WatchThroughProxyAsync(leader);
        ServerProcess server = setup.Watchers == Place.Leader ? leader : cluster.Replicas[0].Server;
        return await WatchAsync(leader, server.ClientUrl, server.Id);
    }

    private static async Task<double[]> WatchThroughProxyAsync(ServerProcess leader)
    {
        using var directory = new TempDirectory();
        var url = new Uri($"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        await using Command proxy = Command.Start(ServerTarget.Baseline.Binary,
        [
            "grpc-proxy", "start", $"--endpoints={leader.Endpoint}", $"--listen-addr={url.Authority}",
            $"--advertise-client-url={url.Authority}", $"--data-dir={directory.Path}",
        ]);
        using var client = new EtcdClient(url);
        await Deadline.UntilAsync(ServesAsync, ProcessCluster.Limit);
        return await WatchAsync(leader, url, proxy.Id);

        async Task<bool> ServesAsync()
        {
            try
            {
                return (await client.StatusAsync()).Status == Protocol.GrpcStatus.OK;
            }
            catch (HttpRequestException)
            {
                return false;
            }
        }
    }

    /// <summary>Adds the whole CPU time of the process that serves the watchers, per event, to the figures.</summary>
    private static async Task<double[]> WatchAsync(ServerProcess leader, Uri url, int process)
    {
        (double[] writes, double onOwnKeys) =
            await DeliverAsync(static number => new() { Key = Filler.Key(number) }, Puts, Puts);
        (_, double onPrefix) = await DeliverAsync(
            static _ => new() { Key = Filler.Prefix, RangeEnd = Filler.PrefixEnd }, PrefixPuts, PrefixPuts * Watchers);
        return [.. writes, onOwnKeys, onPrefix];

        async Task<(double[], double)> DeliverAsync(Func<int, WatchCreateRequest> create, int puts, long events)
        {
            await using DuplexLoad load = await DuplexLoad.OpenAsync(
                url, WatchAnswers.Path, Connections, StreamsPerConnection, WatchAnswers.Read);
            await load.AskAsync(Watchers, number => new WatchRequest { CreateRequest = create(number) }, 100);
            double before = ProcessMeter.CpuSeconds(process);
            double[] figures = await PutAsync(leader, puts);
            await load.UntilEventsAsync(events);
            return (figures, (ProcessMeter.CpuSeconds(process) - before) / events * 1e6);
        }
    }

    /// <summary>Sends 1,000 puts per second, and returns the leader's CPU time per put and the p99 latency.</summary>
    private static async Task<double[]> PutAsync(ServerProcess leader, int count)
    {
        using var client = new EtcdClient(leader.ClientUrl);
        double[] latencies = new double[count];
        double before = ProcessMeter.CpuSeconds(leader.Id);
        await Task.WhenAll(Enumerable.Range(0, Clients).Select(async first =>
        {
            using var pace = new PeriodicTimer(s_interval);
            for (int number = first; number < count && await pace.WaitForNextTickAsync(); number += Clients)
            {
                long began = Stopwatch.GetTimestamp();
                _ = (await client.PutAsync(new PutRequest { Key = Filler.Key(number), Value = s_value })).Answer;
                latencies[number] = Stopwatch.GetElapsedTime(began).TotalMilliseconds;
            }
        }));
        Array.Sort(latencies);
        return [(ProcessMeter.CpuSeconds(leader.Id) - before) / count * 1e6, latencies[count * 99 / 100]];
    }

    private sealed record Setup(string Name, int Replicas, Place Watchers = Place.None)
    {
        public bool IsFrozen { get; init; }

        public bool IsDistant { get; init; }
    }
}
