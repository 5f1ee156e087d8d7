using System.Collections.Concurrent;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Load;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>
/// Makes writes whose values are unique, and checks the reported outcomes against the history. Thread-safe.
/// </summary>
internal sealed class Writers(Action<Situation> saw)
{
    public const string Prefix = "data/";

    /// <summary>The key that all writers update. Each value names the revision that it replaces.</summary>
    public const string Contended = Prefix + "contended";

    private const int Keys = 12;
    private const long Unknown = -1;
    private const long Rejected = 0;

    // By value: the revision of an acknowledged write, or one of the constants above, and the reported error.
    private readonly ConcurrentDictionary<string, (long Revision, string Error)> _outcomes = new();
    private readonly ConcurrentDictionary<EtcdClient, int> _acknowledged = new();
    private int _count;

    public int AcknowledgedTo(EtcdClient client) => _acknowledged.GetValueOrDefault(client);

    /// <summary>Makes one write of a new value. Returns the failure, or null if it was acknowledged.</summary>
    public async Task<Exception?> WriteAsync(Func<string, Task<long>> write)
    {
        string value = $"v{Interlocked.Increment(ref _count)}";
        _outcomes[value] = (Unknown, "canceled");
        try
        {
            _outcomes[value] = (await write(value), "");
            saw(Situation.AcknowledgedWrite);
            return null;
        }
        catch (Exception error) when (error is EtcdClientException or RpcException)
        {
            // The generated clients do not say whether a failed call had an effect.
            bool isUnknown = error is UnknownOutcomeException or RpcException;
            _outcomes[value] = (isUnknown ? Unknown : Rejected, $"{error.GetType().Name}: {error.Message}");
            if (!isUnknown)
                saw(Situation.RejectedWrite);
            return error;
        }
    }

    /// <summary>Makes random writes until it is stopped.</summary>
    public async Task RunAsync(EtcdClient client, Random random, CancellationToken stop)
    {
        while (true)
        {
            int key = random.Next(Keys), kind = random.Next(6);
            Exception? error = await WriteAsync(value => kind switch
            {
                0 or 1 => client.PutAsync($"{Prefix}{key}", value, stop),
                2 => TransactAsync(client, key, value, stop),
                3 => UpdateAsync(client, value, stop),
                4 => PutAndDeleteAsync(client, value, stop),
                _ => PutByCallsAsync(client, key, value, stop),
            });
            if (error is null)
                _acknowledged.AddOrUpdate(client, 1, static (_, count) => count + 1);
            await SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(random.Next(80)), stop);
        }
    }

    /// <summary>Whether a write whose outcome was reported as unknown is in the history.</summary>
    public bool HasAppliedUnknown(StoreHistory history) => Applied(history).Any(write =>
        _outcomes.GetValueOrDefault(write.Key).Error?.StartsWith(nameof(UnknownOutcomeException)) == true);

    /// <summary>Checks all outcomes. The writes must have stopped before the history was read.</summary>
    public void Check(StoreHistory history)
    {
        ILookup<string, long> applied = Applied(history);
        foreach ((string value, (long revision, string error)) in _outcomes)
        {
            long[] revisions = [.. applied[value].Distinct()];
            string found = $"{value} was applied at the revisions [{string.Join(", ", revisions)}]";
            Assert.True(revisions.Length <= 1, $"{found}, which is more than once. {error}");
            if (revision == Rejected)
                Assert.True(revisions is [], $"{found}, but failed with {error}");
            else if (revision != Unknown)
                Assert.True(revisions.Contains(revision), $"{found}, but acknowledged at {revision}");
        }

        long previous = 0;
        foreach (Change update in history.Under(Contended))
        {
            Assert.EndsWith($" after {previous}", update.Entry.Value.ToString());
            previous = update.Revision;
        }
    }

    public async Task<long> UpdateAsync(EtcdClient client, string value, CancellationToken stop)
    {
        HashSet<long> read = [];
        Entry updated = await client.UpdateAsync(Contended, Change, stop);
        if (read.Count > 1)
            saw(Situation.UpdateConflict);
        return updated.ModRevision;

        Bytes Change(Entry? current)
        {
            read.Add(current?.ModRevision ?? 0);
            return $"{value} after {current?.ModRevision ?? 0}";
        }
    }

    private static ILookup<string, long> Applied(StoreHistory history) => history.Changes
        .Where(static change => change.Kind == ChangeKind.Put)
        .ToLookup(static change => change.Entry.Value.ToString().Split(' ')[0], static change => change.Revision);

    private static PutRequest PutOf(int key, string value) =>
        new() { Key = ByteString.CopyFromUtf8($"{Prefix}{key % Keys}"), Value = ByteString.CopyFromUtf8(value) };

    /// <summary>Changes three keys in one revision.</summary>
    private static async Task<long> TransactAsync(EtcdClient client, int key, string value, CancellationToken stop)
    {
        var request = new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestPut = PutOf(key, value) },
                new RequestOp { RequestDeleteRange = new() { Key = PutOf(key + 1, "").Key } },
                new RequestOp { RequestPut = PutOf(key + 2, value) },
            },
        };
        return (await client.TransactAsync(request, stop)).Header.Revision;
    }

    private static async Task<long> PutByCallsAsync(EtcdClient client, int key, string value, CancellationToken stop)
    {
        var keys = new KV.KVClient(client.Calls);
        try
        {
            DateTime deadline = DateTime.UtcNow.AddSeconds(5);
            return (await keys.PutAsync(PutOf(key, value), null, deadline, stop)).Header.Revision;
        }
        catch (RpcException) when (stop.IsCancellationRequested)
        {
            throw new OperationCanceledException(stop);
        }
    }

    /// <summary>Nobody else uses the key, so a deletion that finds nothing has been repeated.</summary>
    private static async Task<long> PutAndDeleteAsync(EtcdClient client, string value, CancellationToken stop)
    {
        long revision = await client.PutAsync(Prefix + value, value, stop);
        try
        {
            Assert.Equal(revision, (await client.GetAsync(Prefix + value, stop))?.ModRevision);
            Assert.True(await client.DeleteAsync(Prefix + value, stop), $"the deletion of {value} found nothing");
        }
        catch (EtcdClientException)
        {
            // The put was acknowledged, whatever became of the key.
        }

        return revision;
    }
}
