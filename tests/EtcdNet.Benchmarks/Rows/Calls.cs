using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>The requests and setup steps of the benchmark rows.</summary>
internal static class Calls
{
    public const string PutPath = "/etcdserverpb.KV/Put";

    public const string V2Path = "/v2/keys/benchmark";

    public const string RangePath = "/etcdserverpb.KV/Range";

    public const string TxnPath = "/etcdserverpb.KV/Txn";

    public const string KeepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";

    /// <summary>The ID of the first benchmark lease. Further leases have consecutive IDs.</summary>
    public const long FirstLease = 0x1000_0000;

    private const int ValueBytes = 256;
    // About the largest value that etcd accepts by default.
    private const int LargeBytes = 1_500_000;
    private const int LeaseSeconds = 3600;

    /// <summary>A value of 256 B.</summary>
    public static ByteString Value { get; } = ByteString.CopyFrom(new byte[ValueBytes]);

    private static readonly ByteString _large = ByteString.CopyFrom(new byte[LargeBytes]);

    /// <summary>Overwrites one key, which differs in each round.</summary>
    public static Call Put(int round) => new(PutPath, new PutRequest { Key = Filler.Key(round), Value = Value });

    /// <summary>Overwrites one key through the JSON gateway.</summary>
    public static Call PutJson(int round) => Put(round) with { Path = "/v3/kv/put" };

    /// <summary>Overwrites one key of the v2 API.</summary>
    public static Call SetV2(int round) => new(V2Path, new Request { Method = "PUT", Val = new string('v', 256) });

    /// <summary>Reads the key that <see cref="SetV2"/> writes.</summary>
    public static Call GetV2(int round) => new(V2Path, new Request { Method = "GET" });

    /// <summary>Creates the key that <see cref="GetV2"/> reads.</summary>
    public static Task SetV2Async(Fleet fleet) => H2Load.RunAsync(fleet.Plain, SetV2(0), new Clients(1, 1), 1);

    /// <summary>Overwrites a value of 1.5 MB.</summary>
    public static Call PutLarge(int round) => new(PutPath, new PutRequest { Key = Filler.Key(round), Value = _large });

    /// <summary>Overwrites a key in a transaction whose comparison succeeds.</summary>
    public static Call Txn(int round) => new(TxnPath, Update(Filler.Key(round), Value));

    /// <summary>A linearizable read of one key.</summary>
    public static Call Get(int round) => new(RangePath, new RangeRequest { Key = Filler.Key(0) });

    /// <summary>Reads one key through the JSON gateway.</summary>
    public static Call GetJson(int round) => Get(round) with { Path = "/v3/kv/range" };

    /// <summary>A linearizable read of many keys.</summary>
    public static Func<int, Call> List(int pairs) => _ => new Call(RangePath, new RangeRequest { Key = Filler.Prefix, RangeEnd = Filler.PrefixEnd, Limit = pairs });

    /// <summary>Renews a lease.</summary>
    public static Call KeepAlive(int round) => new(KeepAlivePath, new LeaseKeepAliveRequest { ID = FirstLease });

    /// <summary>
    /// Builds a Kubernetes-style update: put the key if its revision matches, otherwise read it. The comparison always
    /// succeeds.
    /// </summary>
    public static TxnRequest Update(ByteString key, ByteString value) => new()
    {
        Compare = { new Compare { Key = key, Target = Compare.Types.CompareTarget.Mod, Result = Compare.Types.CompareResult.Less, ModRevision = long.MaxValue } },
        Success = { new RequestOp { RequestPut = new PutRequest { Key = key, Value = value } } },
        Failure = { new RequestOp { RequestRange = new RangeRequest { Key = key } } },
    };

    /// <summary>Returns a setup step that writes keys with 256 B values.</summary>
    public static Func<Fleet, Task> Keys(int count) => async fleet =>
    {
        using var client = new Testing.Clients.EtcdClient(fleet.Plain);
        await new Filler(client).PutAsync(count, ValueBytes, static number => number);
    };

    /// <summary>Puts the value of 1.5 MB that <see cref="Get"/> reads.</summary>
    public static async Task PutLargeAsync(Fleet fleet) => await H2Load.RunAsync(fleet.Plain, PutLarge(0), new Clients(1, 1), 1);

    /// <summary>Returns a setup step that grants leases.</summary>
    public static Func<Fleet, Task> Leases(int count) => async fleet =>
    {
        using var client = new Testing.Clients.EtcdClient(fleet.Plain);
        for (int i = 0; i < count; i++)
            _ = (await client.LeaseGrantAsync(new LeaseGrantRequest { ID = FirstLease + i, TTL = LeaseSeconds })).Answer;
    };
}
