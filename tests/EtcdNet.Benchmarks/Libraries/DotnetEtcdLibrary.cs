using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Libraries;

/// <summary>The package dotnet-etcd.</summary>
internal sealed class DotnetEtcdLibrary(string url) : IClientLibrary
{
    private readonly EtcdClient _client = new(url);

    public Task PutAsync(string key, string value) => _client.PutAsync(key, value);

    public async Task<string> GetAsync(string key) => (await _client.GetAsync(key)).Kvs[0].Value.ToStringUtf8();

    public async Task<int> ListAsync(string prefix) => (await _client.GetRangeAsync(prefix)).Kvs.Count;

    public async Task<bool> UpdateAsync(string key, string value)
    {
        Mvccpb.KeyValue old = (await _client.GetAsync(key)).Kvs[0];
        var unchanged =
            new Compare { Key = old.Key, Target = Compare.Types.CompareTarget.Mod, ModRevision = old.ModRevision };
        var put = new RequestOp { RequestPut = new() { Key = old.Key, Value = ByteString.CopyFromUtf8(value) } };
        return (await _client.TransactionAsync(new() { Compare = { unchanged }, Success = { put } })).Succeeded;
    }

    public async Task<bool> DeleteAsync(string key) => (await _client.DeleteAsync(key)).Deleted > 0;

    // The member's Lock service keeps the queue, and nothing tells the holder of a loss.
    public async Task<Func<Task<bool>>> PrepareLockAsync(string name, TimeSpan ttl)
    {
        long lease = (await _client.LeaseGrantAsync(new() { TTL = (long)ttl.TotalSeconds })).ID;
        return async () =>
        {
            V3Lockpb.LockResponse held = await _client.LockAsync(
                new V3Lockpb.LockRequest { Name = ByteString.CopyFromUtf8(name), Lease = lease });
            await _client.UnlockAsync(new V3Lockpb.UnlockRequest { Key = held.Key });
            return !held.Key.IsEmpty;
        };
    }

    // This is the cheapest kind of callback: the others convert keys and values to strings.
    public void Watch(string prefix, Action<int> received) => _client.Watch(
        new WatchRequest
        {
            CreateRequest = new()
            {
                Key = ByteString.CopyFromUtf8(prefix),
                RangeEnd = ByteString.CopyFromUtf8(EtcdClient.GetRangeEnd(prefix)),
                StartRevision = 1,
            },
        },
        (WatchResponse response) =>
        {
            for (int i = 0; i < response.Events.Count; i++)
                received(response.Events[i].Kv.Value.Length);
        });

    public void Dispose() => _client.Dispose();
}
