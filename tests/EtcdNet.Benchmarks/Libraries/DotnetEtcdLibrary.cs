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
