using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Faults;

/// <summary>With the heap of a 128 MiB container, a member serves requests that together need far more.</summary>
public sealed class ConcurrentRequestMemoryTests
{
    private const int Keys = 3;
    private static readonly ByteString s_value = ByteString.CopyFrom(new byte[1_000_000]);

    [Fact]
    public async Task Every_kind_of_large_response_waits_or_is_rejected_with_a_retriable_error()
    {
        await using ServerProcess server = await StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        for (int i = 0; i < Keys; i++)
            _ = (await client.PutAsync(new PutRequest { Key = Text($"k{i}"), Value = s_value })).Answer;
        var all = new RangeRequest { Key = Text("k"), RangeEnd = Text("l") };
        var sorted = new RangeRequest(all) { SortTarget = RangeRequest.Types.SortTarget.Value };
        var read = new TxnRequest { Success = { new RequestOp { RequestRange = all } } };
        var write = new TxnRequest(read) { Success = { new RequestOp { RequestPut = new() { Key = Text("x") } } } };
        var swap = new PutRequest { Key = Text("k0"), Value = s_value, PrevKv = true };
        var differs = new Compare
        {
            Key = all.Key, RangeEnd = all.RangeEnd, Value = Text("v"),
            Target = Compare.Types.CompareTarget.Value, Result = Compare.Types.CompareResult.NotEqual,
        };
        var compare = new TxnRequest { Compare = { Enumerable.Repeat(differs, 10) } };

        await BurstAsync(() => client.TxnAsync(compare), values: 0);
        await BurstAsync(() => client.RangeAsync(all), Keys);
        await BurstAsync(() => client.RangeAsync(sorted), Keys);
        await BurstAsync(() => client.TxnAsync(read), Keys);
        await BurstAsync(() => client.TxnAsync(write), Keys);
        await BurstAsync(() => client.PutAsync(swap), values: 1);
    }

    [Fact]
    public async Task A_transaction_that_would_fill_the_heap_is_not_parsed()
    {
        await using ServerProcess server = await StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        var huge = new TxnRequest { Success = { Enumerable.Repeat(new RequestOp { RequestTxn = new() }, 500_000) } };
        Assert.Equal("etcdserver: too many operations in txn request", (await client.TxnAsync(huge)).Message);
        Assert.Equal(GrpcStatus.OK, (await client.PutAsync("k", "v")).Status);
    }

    [Theory]
    [InlineData(0, 23 << 20, 24 << 20)]
    [InlineData(1000, 8 << 20, 8 << 20)]
    [InlineData(1 << 30, 1 << 30, 1 << 30)]
    [InlineData(-1, 1e15, 1e18)]
    public async Task The_flag_overrides_the_derived_budget(long flag, double min, double max)
    {
        await using ServerProcess server = await StartAsync($"--etcdnet-memory-budget-bytes={flag}");
        using var http = new HttpClient();
        string line = (await http.GetStringAsync(new Uri(server.ClientUrl, "metrics"))).Split('\n')
            .Single(static line => line.StartsWith("etcdnet_memory_budget_bytes ", StringComparison.Ordinal));
        Assert.InRange(double.Parse(line.Split(' ')[1]), min, max);
        await Deadline.UntilAsync(
            () => Task.FromResult(server.Log.Contains("ready to serve client requests", StringComparison.Ordinal)),
            TimeSpan.FromSeconds(60));
        Assert.Equal(flag > 48 << 20, server.Log.Contains("clients can exhaust the heap", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_error_for_an_anonymous_caller_does_not_depend_on_the_stored_data()
    {
        await using ServerProcess server = await StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        _ = (await client.PutAsync(new PutRequest { Key = Text("secret"), Value = s_value })).Answer;
        await AuthAsync("UserAdd", new AuthUserAddRequest { Name = "root", Password = "pw" });
        await AuthAsync("UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await AuthAsync("AuthEnable", new AuthEnableRequest());
        foreach (string key in (string[])["secret", "absent"])
        {
            var put = new PutRequest { Key = Text(key), Value = Text(new string('v', 1_600_000)), PrevKv = true };
            var txn = new TxnRequest { Success = { new RequestOp { RequestPut = put } } };
            Assert.Equal("etcdserver: request is too large", (await client.PutAsync(put)).Message);
            Assert.Equal("etcdserver: request is too large", (await client.TxnAsync(txn)).Message);
        }

        // These responses consist of a header only, so one type can read them all.
        async Task AuthAsync(string method, IMessage request) =>
            _ = (await client.Grpc.CallAsync<AuthEnableResponse>("/etcdserverpb.Auth/" + method, request)).Answer;
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private static async Task BurstAsync<T>(Func<Task<GrpcReply<T>>> call, int values)
        where T : class, IMessage<T>, new()
    {
        GrpcStatus[] results = await Task.WhenAll(Enumerable.Range(0, 60).Select(async _ =>
        {
            GrpcReply<T> reply = await call();
            if (reply.Status != GrpcStatus.Unavailable)
                Assert.Equal(values, reply.Answer.CalculateSize() / s_value.Length);
            else
                Assert.Contains("this member's memory", reply.Message, StringComparison.Ordinal);
            return reply.Status;
        }));
        Assert.Contains(GrpcStatus.OK, results);
    }

    private static async Task<ServerProcess> StartAsync(string flag = "--unsafe-no-fsync")
    {
        // A small container without a CPU limit gets a thread for each of the host's processors.
        var environment = new Dictionary<string, string>
        {
            ["DOTNET_GCHeapHardLimit"] = "6000000",
            ["DOTNET_PROCESSOR_COUNT"] = "64",
        };
        var place = ServerPlace.OnLoopback("default") with { Environment = environment };
        var server = ServerProcess.Create(ServerTarget.EtcdNet, place, null, flag);
        await server.StartAsync();
        return server;
    }
}
