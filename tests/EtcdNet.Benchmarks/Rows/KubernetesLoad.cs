using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// Simulates Kubernetes API servers with a concurrent mix: 90% transactions that update 2 KB objects, 2% lists of 500
/// objects at a revision and 8% lease renewals, while 50 watchers watch ten object kinds.
/// </summary>
internal static class KubernetesLoad
{
    /// <summary>The number of leases that the load needs.</summary>
    public const int Leases = StreamRow.Leases;

    private const int Kinds = 10;
    private const int ObjectsPerKind = 500;
    private const int ObjectBytes = 2048;
    private const int WatchersPerKind = 5;
    private const int ObjectsPerTxn = 100;
    private static readonly ByteString _object = ByteString.CopyFrom(new byte[ObjectBytes]);

    /// <summary>Creates the objects and the leases.</summary>
    public static async Task PrepareAsync(Fleet fleet)
    {
        await Calls.Leases(Leases)(fleet);
        using var client = new EtcdClient(fleet.Plain);
        foreach (int[] numbers in Enumerable.Range(0, Kinds * ObjectsPerKind).Chunk(ObjectsPerTxn))
        {
            var txn = new TxnRequest();
            txn.Success.Add(numbers.Select(static number => new RequestOp { RequestPut = new PutRequest { Key = Key(number), Value = _object } }));
            _ = (await client.TxnAsync(txn)).Answer;
        }
    }

    public static async Task<Measurement> RunAsync(Fleet fleet, int requests)
    {
        (int updates, int lists, int renewals) = (requests * 90 / 100, requests * 2 / 100, requests * 8 / 100);
        using var client = new EtcdClient(fleet.Plain);
        long revision = (await client.StatusAsync()).Answer.Header.Revision;
        await using DuplexLoad watchers = await DuplexLoad.OpenAsync(fleet.Plain, WatchAnswers.Path, Kinds, WatchersPerKind, WatchAnswers.Read);
        await watchers.AskAsync(Kinds * WatchersPerKind, Watch, inFlightPerConnection: WatchersPerKind);
        await using DuplexLoad leases = await DuplexLoad.OpenAsync(fleet.Plain, Calls.KeepAlivePath, 1, 1, LeaseAnswers.Read);
        return await fleet.MeasureAsync(updates + lists + renewals, () => StreamRow.TimeAsync(async () =>
        {
            await Task.WhenAll(
                new UnaryLoad(fleet.Plain, Calls.TxnPath, Kinds, 5).RunAsync(updates, static number => Calls.Update(Key(number), _object)),
                new UnaryLoad(fleet.Plain, Calls.RangePath, 2, 1).RunAsync(lists, number => List(number % Kinds, revision)),
                leases.AskAsync(renewals, StreamRow.Renewal, inFlightPerConnection: 1));
            await watchers.UntilEventsAsync((long)updates * WatchersPerKind);
        }));
    }

    /// <summary>Returns an object key, cycling through the kinds.</summary>
    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"{Prefix(number % Kinds)}/default/{number / Kinds % ObjectsPerKind:D5}");

    private static string Prefix(int kind) => $"/registry/kind{kind}";

    private static WatchRequest Watch(int number) => new()
    {
        CreateRequest = new WatchCreateRequest
        {
            Key = ByteString.CopyFromUtf8($"{Prefix(number % Kinds)}/"),
            RangeEnd = ByteString.CopyFromUtf8($"{Prefix(number % Kinds)}0"),
            PrevKv = true,
        },
    };

    private static RangeRequest List(int kind, long revision) => new()
    {
        Key = ByteString.CopyFromUtf8($"{Prefix(kind)}/"),
        RangeEnd = ByteString.CopyFromUtf8($"{Prefix(kind)}0"),
        Limit = ObjectsPerKind,
        Revision = revision,
    };
}
