using System.Globalization;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>A fresh cluster or single server on loopback. Costs are summed over all members. Not thread-safe.</summary>
internal sealed class Fleet : IAsyncDisposable
{
    private const int LooksMax = 10;
    private static readonly TimeSpan _quiet = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan _startLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _afterwards = TimeSpan.FromMilliseconds(200);
    private readonly TestCertificates? _authority;
    private readonly ClusterSecurity? _mutualTls;
    private readonly string[] _flags;
    private ServerProcess[] _members = [];

    private Fleet(ServerTarget target, string[] flags, TestCertificates? authority, ClusterSecurity? mutualTls) =>
        (Target, _flags, _authority, _mutualTls) = (target, flags, authority, mutualTls);

    /// <summary>The server program.</summary>
    public ServerTarget Target { get; }

    /// <summary>The members, the leader first.</summary>
    public IReadOnlyList<ServerProcess> Members => _members;

    /// <summary>The members' client URLs, leader first.</summary>
    public IReadOnlyList<Uri> Urls { get; private set; } = [];

    /// <summary>The leader's plaintext client URL.</summary>
    public Uri Plain => _members[0].ClientUrl;

    /// <summary>Selects the optional parts of a measurement.</summary>
    public RunPlan? Plan { get; set; }

    /// <summary>Starts the members and waits for a leader.</summary>
    public static Task<Fleet> StartAsync(ServerTarget target, Row row, params string[] flags) => StartAsync(
        new Fleet(target, [.. row.Flags, .. flags], row.IsSecured ? new TestCertificates() : null, null), row.Members);

    /// <summary>Starts the members, optionally with mutual TLS for peers and for <see cref="Urls"/>.</summary>
    public static Task<Fleet> StartAsync(ServerTarget target, int members, ClusterSecurity? mutualTls) =>
        StartAsync(new Fleet(target, mutualTls?.ServerFlags("127.0.0.1") ?? [], null, mutualTls), members);

    private static async Task<Fleet> StartAsync(Fleet fleet, int members)
    {
        try
        {
            await fleet.StartAsync(members);
        }
        catch
        {
            await fleet.DisposeAsync();
            throw;
        }

        return fleet;
    }

    /// <summary>Runs a load and returns its cost, including the work that members do shortly afterwards.</summary>
    public async Task<Measurement> MeasureAsync(int requests, Func<Task<Played>> play)
    {
        await UntilQuietAsync();
        Func<int, Task<Counts>>? count = Plan is { Counts: true } ? await Counts.StartAsync(_members) : null;
        (double cpu, double calls) = (CpuSeconds(), double.NaN);
        Played played = null!;
        if (Plan is { CountsSystemCalls: true })
            calls = await SystemCallCounter.CountAsync(_members.Select(static member => member.Id), PlayAsync);
        else
            await PlayAsync();
        await SimulatedDelay.PassAsync(_afterwards);
        cpu = CpuSeconds() - cpu;
        return new Measurement(
            requests / played.Seconds, played.Within(0.5), played.Within(0.99), cpu * 1e6 / requests,
            _members.Sum(static member => ProcessMeter.ResidentMebibytes(member.Id)),
            _members.Sum(static member => ProcessMeter.PrivateMebibytes(member.Id)))
        {
            Counts = count is null ? null : await count(requests),
            SystemCalls = calls / requests,
        };

        async Task PlayAsync() => played = await play();
    }

    /// <summary>
    /// Reads the store files into the page cache. Some virtual machines evict pages that are idle for a minute, even
    /// when memory is free.
    /// </summary>
    public Task WarmPageCacheAsync() => Command.RunAsync(
        "sh", ["-c", "find \"$@\" -name wal -prune -o -type f -exec cat {} + >/dev/null", "sh", .. _members.Select(static member => member.DataDirectory)], limit: TimeSpan.FromMinutes(5));

    /// <summary>Returns how many calls of a gRPC method the members have completed with status OK.</summary>
    public async Task<long> HandledAsync(string path)
    {
        string[] names = path.Split('/');
        string start = $"grpc_server_handled_total{{grpc_code=\"OK\",grpc_method=\"{names[2]}\",grpc_service=\"{names[1]}\",";
        long handled = 0;
        foreach (ServerProcess member in _members)
        {
            string? line = (await MetricsAsync(member)).Split('\n').FirstOrDefault(line => line.StartsWith(start, StringComparison.Ordinal));
            handled += line is null ? 0 : (long)double.Parse(line[line.LastIndexOf(' ')..], CultureInfo.InvariantCulture);
        }

        return handled;
    }

    /// <summary>Shuts the members down gracefully, one at a time.</summary>
    public async Task StopAsync()
    {
        foreach (ServerProcess member in _members)
            await member.TerminateAsync();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (ServerProcess member in _members)
            await member.DisposeAsync();
        _authority?.Dispose();
    }

    /// <summary>
    /// Waits until this process is idle. JIT compilation after a round would compete with the server and the client for
    /// CPU.
    /// </summary>
    private static async Task UntilQuietAsync()
    {
        using var timer = new PeriodicTimer(_quiet);
        for (int look = 0; look < LooksMax; look++)
        {
            TimeSpan before = Environment.CpuUsage.TotalTime;
            await timer.WaitForNextTickAsync();
            if (Environment.CpuUsage.TotalTime - before < _quiet / 20)
                return;
        }
    }

    private async Task StartAsync(int count)
    {
        ServerPlace[] places = [.. Enumerable.Range(0, count)
            .Select(static number => ServerPlace.OnLoopback($"m{number}"))];
        if (_mutualTls is not null)
            places = [.. places.Select(static place => place with { PeerUrl = "https" + place.PeerUrl[4..] })];
        string all = string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));
        Dictionary<string, Uri>? secured = _authority is null && _mutualTls is null ? null : places.ToDictionary(
            static place => place.Name, static _ => new Uri($"https://127.0.0.1:{FreePorts.Take(1)[0]}"));
        _members = [.. places.Select(place => ServerProcess.Create(
            Target, place with { InitialCluster = all }, null, Arguments(place, secured?[place.Name])))];
        foreach (ServerProcess member in _members)
            member.Launch();
        foreach (ServerProcess member in _members)
            await member.WaitUntilReadyAsync();
        // etcd reports readiness before its TLS listener is up.
        await Deadline.UntilAsync(
            () => Task.FromResult(secured is null || _members.All(static member =>
                member.Log.Contains("serving client traffic securely", StringComparison.Ordinal))), _startLimit);
        int leader = -1;
        await Deadline.UntilAsync(async () => (leader = await FindLeaderAsync()) >= 0, _startLimit);
        (_members[0], _members[leader]) = (_members[leader], _members[0]);
        Urls = [.. _members.Select(member => secured?[member.Name] ?? member.ClientUrl)];
    }

    private string[] Arguments(ServerPlace place, Uri? secured)
    {
        string[] arguments = ["--quota-backend-bytes", "17179869184", .. _flags];
        if (secured is null)
            return arguments;
        string urls = $"http://{place.Endpoint},{secured.GetLeftPart(UriPartial.Authority)}";
        if (_authority is null)
            return [.. arguments, "--listen-client-urls", urls];
        (string certificate, string key) = _authority.Issue("server");
        return [.. arguments, "--listen-client-urls", urls, "--cert-file", certificate, "--key-file", key];
    }

    private async Task<int> FindLeaderAsync()
    {
        for (int i = 0; i < _members.Length; i++)
        {
            if ((await MetricsAsync(_members[i])).Contains("\netcd_server_is_leader 1\n", StringComparison.Ordinal))
                return i;
        }

        return -1;
    }

    /// <summary>Returns a member's /metrics response.</summary>
    public static async Task<string> MetricsAsync(ServerProcess member)
    {
        using var http = new HttpClient();
        return await http.GetStringAsync(new Uri(member.ClientUrl, "metrics"));
    }

    /// <summary>Returns the CPU time of all members.</summary>
    public double CpuSeconds() => _members.Sum(static member => ProcessMeter.CpuSeconds(member.Id));
}
