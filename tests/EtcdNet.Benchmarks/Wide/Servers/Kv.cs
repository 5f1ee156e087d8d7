using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using static EtcdNet.Protocol.Etcdserverpb.Compare.Types;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The key-value calls that several stages measure.</summary>
internal static class Kv
{
    /// <summary>The most operations that a transaction may have by default.</summary>
    public const int TxnOpsMax = 128;

    /// <summary>Reads a random key.</summary>
    public static Rpc Get(KeySet keys, Action<Bench, RangeRequest>? option = null) =>
        new Rpc("KV/Range", (b, n) => Set(b, new RangeRequest { Key = b.AnyKey(keys, n) }, option))
            .Expect<RangeResponse>(static response => response.Kvs.Count == 1);

    /// <summary>Reads the range of a set, and expects a number of pairs, which by default is all.</summary>
    public static Rpc List(KeySet keys, Action<Bench, RangeRequest>? option = null, int? pairs = null) =>
        new Rpc("KV/Range", (b, _) => Set(b, new RangeRequest { Key = keys.Prefix, RangeEnd = keys.End }, option))
            .Over(keys).Expect<RangeResponse>(response => response.Kvs.Count == (pairs ?? keys.Count));

    /// <summary>Reads the keys of a set without their values.</summary>
    public static Rpc ListKeys(KeySet keys) => List(keys, static (_, range) => range.KeysOnly = true);

    /// <summary>Overwrites a random key.</summary>
    public static Rpc Put(KeySet keys, Action<Bench, PutRequest>? option = null) =>
        new("KV/Put", (b, n) => Set(b, PutOp(b, b.AnyKey(keys, n), n, keys.ValueBytes).RequestPut, option));

    /// <summary>The option of a put that keeps the key's value.</summary>
    public static void IgnoreValue(Bench _, PutRequest put) => (put.Value, put.IgnoreValue) = (ByteString.Empty, true);

    /// <summary>Sends transactions whose comparisons must succeed.</summary>
    public static Rpc Txn(Func<Bench, int, TxnRequest> request) =>
        new Rpc("KV/Txn", request).Expect<TxnResponse>(static response => response.Succeeded);

    /// <summary>Updates a random key as Kubernetes does.</summary>
    public static Rpc Update(KeySet keys) =>
        Txn((b, n) => Rows.Calls.Update(b.AnyKey(keys, n), b.Value(n, keys.ValueBytes)));

    /// <summary>Sends transactions with one operation for each of several different keys of the large set.</summary>
    public static Rpc Batch(int count, Func<Bench, ByteString, int, RequestOp> operation) => Txn((b, n) => new()
    {
        Success = { Keys(b, n, count).Select(key => operation(b, key, n)) },
    });

    /// <summary>Sends transactions that read several keys.</summary>
    public static Rpc Gets(int count) =>
        Batch(count, static (_, key, _) => new RequestOp { RequestRange = new RangeRequest { Key = key } });

    /// <summary>Sends transactions that write several keys.</summary>
    public static Rpc Puts(int count) => Batch(count, static (b, key, n) => PutOp(b, key, n));

    /// <summary>Returns different random keys of the large set.</summary>
    public static IEnumerable<ByteString> Keys(Bench bench, int number, int count) => Enumerable
        .Range(bench.Side.Data.Pick(number, KeySet.Pods.Count - count), count)
        .Select(key => bench.Key(KeySet.Pods.Resource, key));

    /// <summary>Returns a transaction's write of a key.</summary>
    public static RequestOp PutOp(Bench bench, ByteString key, int number, int bytes = Bench.ValueBytes) =>
        new() { RequestPut = new PutRequest { Key = key, Value = bench.Value(number, bytes) } };

    /// <summary>Returns a comparison that succeeds if a key, or each key of a range, exists.</summary>
    public static Compare Exists(ByteString key, ByteString? end = null) => new()
    {
        Key = key, RangeEnd = end ?? ByteString.Empty,
        Target = CompareTarget.Mod, Result = CompareResult.Greater, ModRevision = 0,
    };

    private static T Set<T>(Bench bench, T request, Action<Bench, T>? option)
    {
        option?.Invoke(bench, request);
        return request;
    }
}
