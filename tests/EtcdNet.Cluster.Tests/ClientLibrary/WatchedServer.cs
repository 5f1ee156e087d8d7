using System.Globalization;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.ClientLibrary;

/// <summary>What the tests of watches and sessions do with a single server.</summary>
internal static class WatchedServer
{
    public static TimeSpan Limit => ProcessCluster.Limit;

    public static Task<ServerProcess> StartAsync(bool isEtcd, params string[] flags) =>
        ServerProcess.StartAsync(isEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet, null, flags);

    /// <summary>Creates a client with timeouts that a busy machine does not reach.</summary>
    public static EtcdClient Connect(this ServerProcess server, string? password = null) => new(new EtcdClientOptions
    {
        Endpoints = [server.Endpoint],
        User = password is null ? null : "root",
        Password = password,
        DialTimeout = Limit,
        RequestTimeout = Limit,
    });

    public static async Task<T> NextAsync<T>(this IAsyncEnumerator<T> items)
    {
        Assert.True(await items.MoveNextAsync().AsTask().WaitAsync(Limit));
        return items.Current;
    }

    public static async Task<List<Entry>> EntriesAsync(this EtcdClient client, string prefix)
    {
        List<Entry> entries = [];
        await foreach (Entry entry in client.ListAsync(prefix))
            entries.Add(entry);
        return entries;
    }

    public static async Task CompactAsync(this EtcdClient client, long revision) =>
        await new KV.KVClient(client.Calls).CompactAsync(new() { Revision = revision });

    /// <summary>Waits until the server has these numbers of watch streams and watchers.</summary>
    public static async Task HasWatchesAsync(this ServerProcess server, int streams, int watchers)
    {
        using var http = new HttpClient();
        string[] lines = [];
        await Deadline.UntilAsync(async () =>
        {
            lines = (await http.GetStringAsync(new Uri(server.ClientUrl, "/metrics"))).Split('\n');
            return Counts() == (streams, watchers);
        }, Limit, () => $"{(streams, watchers)} streams and watchers, instead of {Counts()}");

        (int, int) Counts() => (Gauge("watch_stream"), Gauge("watcher"));

        int Gauge(string name) => int.Parse(
            lines.Single(line => line.StartsWith($"etcd_debugging_mvcc_{name}_total ")).Split(' ')[1],
            CultureInfo.InvariantCulture);
    }
}
