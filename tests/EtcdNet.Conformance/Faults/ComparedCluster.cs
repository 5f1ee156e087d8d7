using System.Globalization;
using System.Text.Json.Nodes;
using EtcdNet.Conformance.Kubernetes;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Faults;

/// <summary>The endpoints that clients are given.</summary>
public enum Route
{
    /// <summary>Only the member that has the fault.</summary>
    One,

    /// <summary>All members, beginning with the one that has the fault.</summary>
    All,

    /// <summary>An HAProxy that checks /health, and prefers the member that has the fault.</summary>
    Balancer,
}

/// <summary>One side of a comparison: a cluster under compaction, its clients, and their failures.</summary>
internal sealed class ComparedCluster(ProcessCluster cluster, ClusterMember leader) : IAsyncDisposable
{
    private readonly List<SteadyClient> _clients = [];
    private volatile bool _isCompacting;
    private Command? _balancer;
    private Task _compacting = Task.CompletedTask;

    public ProcessCluster Cluster => cluster;

    /// <summary>The leader at the start, which has no fault.</summary>
    public ClusterMember Leader => leader;

    /// <summary>The follower that has the fault.</summary>
    public ClusterMember Faulty { get; } =
        cluster.Members.Concat(cluster.Members).Skip(leader.Number + 1).First(static member => member.IsRunning);

    /// <summary>The failures so far, each with the client, the call and the moment.</summary>
    public List<string> Failures { get; } = [];

    /// <summary>Starts the clients, and waits until all of them work and watch.</summary>
    public async Task StartAsync(Route route, bool hasKubernetes)
    {
        await WaitForClusterVersionAsync();
        string[] all = [.. cluster.Members.OrderBy(member => member != Faulty).Select(static m => m.Server.Endpoint)];
        var access = new ClientAccess(
            route == Route.All ? all : [route == Route.One ? all[0] : await StartBalancerAsync(all)],
            cluster.RootPassword);
        _clients.Add(new SteadyEtcdCtl(access, isEtcd: !leader.Target.IsEtcdNet));
        _clients.Add(new SteadyDotNet(access));
        _clients.Add(SteadyScript.Node(access));
        _clients.Add(SteadyScript.Java(access));
        foreach (string module in (string[])["etcd3", "etcd3gw", "patroni"])
            _clients.Add(SteadyScript.Python(module, access));
        Assert.Empty(await AskAsync(static client => client.CallAsync()));
        await Task.WhenAll(_clients.Select(static client => client.WatchingAsync()));
        foreach (string version in hasKubernetes ? [ApiServer.Newest, ApiServer.Oldest] : Array.Empty<string>())
        {
            var kubernetes = new SteadyKubernetes(version);
            _clients.Add(kubernetes);
            await kubernetes.StartAsync(access);
            Assert.Empty(await kubernetes.CallAsync());
        }
        await StartCompactingAsync();
    }

    /// <summary>Shuts a member down, starts it, and waits until the cluster is healthy.</summary>
    public async Task RestartAsync(ClusterMember member)
    {
        if (member == leader)
            await StopCompactingAsync();
        await member.Server.TerminateAsync();
        await member.StartAsync();
        await cluster.HealthyAsync();
        if (member == leader)
            await StartCompactingAsync();
    }

    /// <summary>Lets all clients call at the same time, and records the failures of the last attempt.</summary>
    public async Task CallAsync(string moment, int attempts = 1)
    {
        string[] failures = await AskAsync(static client => client.CallAsync());
        if (failures.Length > 0 && attempts > 1)
            await CallAsync(moment, attempts - 1);
        else
            Failures.AddRange(failures.Select(failure => $"{failure} {moment}"));
    }

    /// <summary>
    /// Lets one client after the other give up on calls, and records those during whose turn a watch stream ends. The
    /// members count these streams, because some clients hide a lost connection by resuming their watches.
    /// </summary>
    public async Task AbandonAsync(IReadOnlyList<TimeSpan> waits)
    {
        foreach (SteadyClient client in _clients)
        {
            double before = await CountEndedWatchesAsync();
            Assert.True(await client.AbandonAsync(waits) > 0, $"{client.Name} did not give up on any call");
            Failures.AddRange((await client.CallAsync()).Select(call => $"{client.Name} {call} after giving up"));
            if (await CountEndedWatchesAsync() > before)
                Failures.Add($"{client.Name} ended a watch stream");
        }
    }

    /// <summary>Writes the watched key, and records the watches that do not receive it.</summary>
    public async Task FinishAsync()
    {
        await StopCompactingAsync();
        await leader.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = ByteString.CopyFromUtf8("idle") });
        Failures.AddRange(await AskAsync(static client => client.WatchAsync()));
    }

    public async ValueTask DisposeAsync()
    {
        await StopCompactingAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (SteadyClient client in _clients)
            await client.DisposeAsync();
        await (_balancer?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    private async Task<string[]> AskAsync(Func<SteadyClient, Task<IEnumerable<string>>> action)
    {
        IEnumerable<string>[] failures = await Task.WhenAll(_clients.Select(action));
        return [.. _clients.SelectMany((client, i) => failures[i].Select(call => $"{client.Name} {call}"))];
    }

    private async Task<double> CountEndedWatchesAsync()
    {
        using var http = new HttpClient();
        string[] pages = await Task.WhenAll(
            cluster.Select(member => http.GetStringAsync(new Uri(member.ClientUrl, "/metrics"))));
        string[] counters =
        [
            .. pages.SelectMany(static page => page.Split('\n')).Where(static line =>
                line.StartsWith("grpc_server_handled_total{", StringComparison.Ordinal)
                && line.Contains("grpc_service=\"etcdserverpb.Watch\"", StringComparison.Ordinal)),
        ];
        Assert.NotEmpty(counters);
        return counters.Sum(static line => double.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture));
    }

    // The leader raises the version up to four seconds after all members run. If Patroni starts before that, it chooses
    // /v3alpha, which neither server has.
    private async Task WaitForClusterVersionAsync()
    {
        using var http = new HttpClient();
        foreach (ClusterMember member in cluster.Members.Where(static member => member.IsRunning))
        {
            var url = new Uri(member.Server.ClientUrl, "/version");
            await Deadline.UntilAsync(
                async () => JsonNode.Parse(await http.GetStringAsync(url))!["etcdcluster"]!.GetValue<string>()
                    is not ("not_decided" or "3.0.0"),
                ProcessCluster.Limit, $"the cluster version of {member}");
        }
    }

    private async Task<string> StartBalancerAsync(string[] endpoints)
    {
        string address = $"127.0.0.1:{FreePorts.Take(1)[0]}", file = cluster.At("haproxy.cfg");
        await File.WriteAllLinesAsync(file,
        [
            "global", " maxconn 1000", "listen etcd", $" bind {address}", " balance first",
            " option httpchk GET /health", " option redispatch", " timeout connect 5s", " timeout check 5s",
            " timeout client 1h", " timeout server 1h",
            .. endpoints.Select(static (endpoint, i) => $" server m{i} {endpoint} check inter 1s fall 3 rise 1"),
        ]);
        _balancer = Command.Start("/usr/sbin/haproxy", ["-db", "-f", file]);
        using var http = new HttpClient();
        await Deadline.UntilAsync(
            async () =>
            {
                Task<string> version = http.GetStringAsync(new Uri($"http://{address}/version"));
                await ((Task)version).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                return version.IsCompletedSuccessfully;
            },
            ProcessCluster.Limit);
        return address;
    }

    private async Task StartCompactingAsync()
    {
        await CompactAsync();
        _isCompacting = true;
        _compacting = Task.Run(async () =>
        {
            while (_isCompacting)
            {
                await CompactAsync();
                await SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(500));
            }
        });
    }

    private Task StopCompactingAsync()
    {
        _isCompacting = false;
        return _compacting;
    }

    private async Task CompactAsync()
    {
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("other") };
        long revision = (await leader.CallAsync<PutResponse>("KV/Put", put)).Header.Revision;
        // A compaction that failed may have taken effect, so it cannot be repeated.
        await leader.TryCallAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = revision });
    }
}
