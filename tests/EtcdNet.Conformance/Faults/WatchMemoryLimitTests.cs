using System.Net;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Faults;

/// <summary>Under a real heap limit, watchers receive more events at once than fit in memory.</summary>
public sealed class WatchMemoryLimitTests
{
    private const int HeapLimitBytes = 96 << 20;
    private const long Lease = 7;

    // A small container without a CPU limit gets a thread for each of the host's processors.
    private const int ManyProcessors = 32;
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(120);

    [Theory]
    [InlineData(1000, 10_000, 2)]
    [InlineData(8, 1_400_000, 2)]
    [InlineData(8, 1_400_000, ManyProcessors)]
    public async Task Thirty_watchers_replay_the_history(int keys, int valueBytes, int processors)
    {
        await using ServerProcess server = await StartAsync(processors);
        await FillAsync(server, keys, valueBytes, lease: 0);
        await Task.WhenAll(Enumerable.Range(0, 30).Select(async number =>
        {
            using var client = new EtcdClient(server.ClientUrl);
            // Different ranges share nothing.
            using var stream = await WatchAsync(client, $"l{number}", start: 1);
            for (int next = 0; next < keys;)
            {
                foreach (Event one in (await stream.NextAsync(s_limit)).Events)
                    Assert.Equal((Key(next++), valueBytes), (one.Kv.Key, one.Kv.Value.Length));
            }
        }));
    }

    [Theory]
    [InlineData(100_000, 100, 0)]
    [InlineData(50_000, 400, Lease)]
    [InlineData(50, 1_400_000, 0)]
    public async Task A_large_deletion_reaches_live_and_later_watchers(int keys, int valueBytes, long lease)
    {
        await using ServerProcess server = await StartAsync();
        await FillAsync(server, keys, valueBytes, lease);
        using var client = new EtcdClient(server.ClientUrl);
        using var live = await WatchAsync(client, "l", start: 0);
        var all = new DeleteRangeRequest { Key = Key(0), RangeEnd = Key(keys) };
        ResponseHeader deleted = lease == 0
            ? (await client.DeleteAsync(all)).Answer.Header
            : (await client.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease })).Answer.Header;
        Check(await live.NextAsync(s_limit));
        using var later = await WatchAsync(client, "l", deleted.Revision);
        Check(await later.NextAsync(s_limit));

        void Check(WatchResponse response)
        {
            Assert.True(response.Events.Select(static one => one.Kv.Key)
                .SequenceEqual(Enumerable.Range(0, keys).Select(Key)));
            Assert.DoesNotContain(response.Events, one => one.PrevKv.Value.Length != valueBytes);
        }
    }

    [Fact]
    public async Task Large_previous_values_reach_many_live_watchers()
    {
        const int ValueBytes = 1_400_000, Keys = 40, Watchers = 60;
        await using ServerProcess server = await StartAsync(ManyProcessors);
        await FillAsync(server, Keys, ValueBytes, lease: 0);
        using var client = new EtcdClient(server.ClientUrl);
        var streams = await Task.WhenAll(Enumerable.Range(0, Watchers).Select(
            number => WatchAsync(client, Key(number % Keys), Key((number % Keys) + 1), start: 0)));
        _ = (await client.DeleteAsync(new DeleteRangeRequest { Key = Key(0), RangeEnd = Key(Keys) })).Answer;
        await Task.WhenAll(streams.Select(async (stream, number) =>
        {
            using (stream)
            {
                KeyValue previous = Assert.Single((await stream.NextAsync(s_limit)).Events).PrevKv;
                Assert.Equal((Key(number % Keys), ValueBytes), (previous.Key, previous.Value.Length));
            }
        }));
    }

    [Fact]
    public async Task A_large_event_reaches_many_gateway_watchers_without_closing_their_connection()
    {
        ServerTarget.RequireNative();
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Size = 1, HasTls = true, HeapMebibytes = HeapLimitBytes >> 20 });
        using var http = new HttpClient(
            new SocketsHttpHandler { SslOptions = cluster.Security.Nameless, UseProxy = false });
        using var limit = new CancellationTokenSource(s_limit);
        StreamReader[] watchers = await Task.WhenAll(Enumerable.Range(0, 200).Select(_ => OpenAsync()));
        var put = new PutRequest { Key = Key(0), Value = ByteString.CopyFrom(new byte[256 << 10]) };
        string expected = put.Value.ToBase64();
        await cluster.Members[0].CallAsync<PutResponse>("KV/Put", put);
        await Task.WhenAll(watchers.Select(async watcher =>
            Assert.Contains(expected, await watcher.ReadLineAsync(limit.Token), StringComparison.Ordinal)));

        async Task<StreamReader> OpenAsync()
        {
            var request = new HttpRequestMessage(HttpMethod.Post, new Uri(cluster[0].ClientUrl, "/v3/watch"))
            {
                Version = HttpVersion.Version20,
                Content = new StringContent($$$"""{"create_request":{"key":"{{{Key(0).ToBase64()}}}"}}"""),
            };
            var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, limit.Token);
            var lines = new StreamReader(await response.Content.ReadAsStreamAsync(limit.Token));
            Assert.Contains("\"created\":true", await lines.ReadLineAsync(limit.Token));
            return lines;
        }
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"k{number:d6}");

    private static async Task<ServerProcess> StartAsync(int processors = 2)
    {
        var place = ServerPlace.OnLoopback("default") with
        {
            Environment = new Dictionary<string, string>
            {
                ["DOTNET_GCHeapHardLimit"] = $"{HeapLimitBytes:X}",
                ["DOTNET_PROCESSOR_COUNT"] = $"{processors}",
            },
        };
        var server = ServerProcess.Create(ServerTarget.EtcdNet, place);
        await server.StartAsync();
        return server;
    }

    private static async Task FillAsync(ServerProcess server, int keys, int valueBytes, long lease)
    {
        using var client = new EtcdClient(server.ClientUrl);
        _ = (await client.LeaseGrantAsync(new LeaseGrantRequest { ID = Lease, TTL = 3600 })).Answer;
        var value = ByteString.CopyFrom(new byte[valueBytes]);
        foreach (int[] numbers in Enumerable.Range(0, keys).Chunk(Math.Clamp(50_000 / valueBytes, 1, 128)))
        {
            var txn = new TxnRequest();
            txn.Success.AddRange(numbers.Select(number =>
                new RequestOp { RequestPut = new PutRequest { Key = Key(number), Value = value, Lease = lease } }));
            _ = (await client.TxnAsync(txn)).Answer;
        }
    }

    private static Task<GrpcStream<WatchRequest, WatchResponse>> WatchAsync(
        EtcdClient client, string end, long start) => WatchAsync(client, Key(0), ByteString.CopyFromUtf8(end), start);

    private static async Task<GrpcStream<WatchRequest, WatchResponse>> WatchAsync(
        EtcdClient client, ByteString key, ByteString end, long start)
    {
        GrpcStream<WatchRequest, WatchResponse> stream = client.Watch();
        var create = new WatchCreateRequest { Key = key, RangeEnd = end, StartRevision = start, PrevKv = true };
        stream.Send(new WatchRequest { CreateRequest = create });
        Assert.True((await stream.NextAsync(s_limit)).Created);
        return stream;
    }
}
