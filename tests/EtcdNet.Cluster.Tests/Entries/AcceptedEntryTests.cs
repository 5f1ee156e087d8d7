using System.Net;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Requests;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Entries;

/// <summary>
/// Checks that every member can apply each request that a member accepts into the log, including on replay after a
/// restart.
/// </summary>
public sealed class AcceptedEntryTests
{
    private const string Put = "/etcdserverpb.KV/Put";
    private const string Txn = "/etcdserverpb.KV/Txn";
    private const string Alarm = "/etcdserverpb.Maintenance/Alarm";
    private const string AuthStatus = "/etcdserverpb.Auth/AuthStatus";

    // No etcd request uses this field number.
    private const int Unknown = 1000;

    private static readonly (string What, string Path, byte[] Request)[] _accepted =
    [
        ("a put in 50 transactions", Txn, RawMessage.Txn(50, PutOf("txn50")).ToArray()),
        ("a put in 128 transactions, the most by default", Txn, RawMessage.Txn(128, PutOf("txn128")).ToArray()),
        ("a put with groups 100 deep", Put, RawMessage.Of(PutOf("groups").RequestPut).Groups(Unknown, 100).ToArray()),
        ("a put with groups 100,000 deep", Put, RawMessage.Of(PutOf("many-groups").RequestPut).Groups(Unknown, 100_000).ToArray()),
        ("a question for alarms with groups 100 deep", Alarm, new RawMessage().Groups(Unknown, 100).ToArray()),
        ("a question for the state of authentication with groups 100 deep", AuthStatus, new RawMessage().Groups(Unknown, 100).ToArray()),
    ];

    [Fact]
    public async Task Every_member_applies_what_one_has_accepted()
    {
        await using EntryCluster cluster = await EntryCluster.StartAsync();
        foreach ((string what, string path, byte[] request) in _accepted)
        {
            GrpcReply<byte[]> reply = await cluster.AskAsync(0, path, request);
            Assert.True(reply.Status == GrpcStatus.OK, $"{what}: {reply.Status} {reply.Message}");
            await cluster.AgreeAsync();
        }
        Assert.Equal(HttpStatusCode.OK, await PostNestedAsync(cluster.Processes.Members[0].Server.ClientUrl, 128));
        await cluster.AgreeAsync();
        for (int member = 0; member < 3; member++)
            await cluster.ReplayAsync(member);
    }

    [Fact]
    public async Task Transactions_that_are_too_deep_are_refused_as_those_with_too_many_operations()
    {
        await using EntryCluster cluster = await EntryCluster.StartAsync();
        foreach (int depth in (int[])[129, 513, 514, 5_000, 150_000])
        {
            GrpcReply<byte[]> reply = await cluster.AskAsync(0, Txn, RawMessage.Txn(depth, PutOf("deep")).ToArray());
            Assert.Equal((GrpcStatus.InvalidArgument, "etcdserver: too many operations in txn request"), (reply.Status, reply.Message));
        }
        await cluster.AgreeAsync();
    }

    /// <summary>Posts a put nested in the given number of transactions to the JSON gateway.</summary>
    private static async Task<HttpStatusCode> PostNestedAsync(Uri server, int depth)
    {
        string json = """{"success":[{"request_put":{"key":"anNvbg==","value":"dmFsdWU="}}]}""";
        for (int level = 1; level < depth; level++)
            json = $$"""{"success":[{"request_txn":{{json}}}]}""";
        using var client = new HttpClient();
        using var body = new StringContent(json);
        using HttpResponseMessage response = await client.PostAsync(new Uri(server, "/v3/kv/txn"), body);
        return response.StatusCode;
    }

    private static RequestOp PutOf(string key) => new()
    {
        RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8("value") },
    };
}
