using System.Text.RegularExpressions;
using EtcdNet.Cluster.Tests.Deployment;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>
/// The default memory limits hold the clients that they held in 0.4.0: for the chart, the maximum of its budget, and
/// for Compose, where the memory of the process decides, the documented figures.
/// </summary>
public sealed partial class DefaultLimitTests
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("key");

    public static TheoryData<string, int, int> Rows =>
    [
        .. Soak.Rows(
            [("compose.yaml", 10_000, 1), ("compose.yaml", 260, 100)],
            ("chart/values.yaml", 16_128, 1), ("chart/values.yaml", 343, 100)),
    ];

    [Theory]
    [MemberData(nameof(Rows))]
    public async Task Every_watch_gets_its_event(string file, int connections, int streamsEach)
    {
        ServerTarget.RequireNative();
        long bytes = LimitOf(file);
        using MemoryCgroup? cgroup = MemoryCgroup.TryCreate(bytes);
        ServerPlace place = ServerPlace.OnLoopback("default") with
        {
            Launcher = cgroup?.Launcher ?? [],
            Environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{bytes / 4 * 3:X}" },
        };
        // One URL gets only three quarters of the file descriptors.
        string[] urls = [$"http://{place.Endpoint}", $"http://{ServerPlace.OnLoopback("second").Endpoint}"];
        await using var server = ServerProcess.Create(
            ServerTarget.EtcdNet, place, null, "--listen-client-urls", string.Join(',', urls));
        await server.StartAsync();
        List<EtcdClient> clients = [];
        List<GrpcStream<WatchRequest, WatchResponse>> streams = [];
        try
        {
            while (clients.Count < connections)
            {
                clients.Add(new EtcdClient(new Uri(urls[clients.Count % urls.Length])));
                for (int i = 0; i < streamsEach; i++)
                {
                    streams.Add(clients[^1].Watch());
                    streams[^1].Send(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = s_key } });
                    WatchResponse? created = await streams[^1].ReadAsync(ProcessCluster.Limit);
                    Assert.True(created is { Canceled: false }, $"watch {streams.Count} was rejected");
                }
            }

            await clients[0].PutAsync(new PutRequest { Key = s_key });

            foreach (GrpcStream<WatchRequest, WatchResponse> stream in streams)
                Assert.Single((await stream.NextAsync(ProcessCluster.Limit)).Events);
        }
        finally
        {
            streams.ForEach(static stream => stream.Dispose());
            clients.ForEach(static client => client.Dispose());
        }
    }

    [Fact]
    public void The_other_defaults_are_no_lower_than_that_of_a_single_Compose_member() => Assert.All(
        ["compose.cluster.yaml", "chart/values.yaml"],
        static file => Assert.InRange(LimitOf(file), LimitOf("compose.yaml"), long.MaxValue));

    private static long LimitOf(string file)
    {
        GroupCollection limit = MemoryLimit().Match(DockerFolder.Read(file)).Groups;
        return long.Parse(limit[1].Value) << (limit[2].Value == "G" ? 30 : 20);
    }

    [GeneratedRegex(@"^ +memory: (?:\$\{ETCD_MEMORY_LIMIT:-)?(\d+)([MG])[i}]", RegexOptions.Multiline)]
    private static partial Regex MemoryLimit();
}
