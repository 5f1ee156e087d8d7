using EtcdNet.Client;

namespace EtcdNet.Benchmarks.Libraries;

/// <summary>The package EtcdNet.Client.</summary>
internal sealed class EtcdNetLibrary(string url) : IClientLibrary
{
    private readonly EtcdClient _client = new(url);

    public Task PutAsync(string key, string value) => _client.PutAsync(key, value);

    public async Task<string> GetAsync(string key) => (await _client.GetAsync(key))!.Value.ToString();

    public async Task<int> ListAsync(string prefix)
    {
        int count = 0;
        await foreach (Entry _ in _client.ListAsync(prefix))
            count++;
        return count;
    }

    public async Task<bool> UpdateAsync(string key, string value) =>
        (await _client.UpdateAsync(key, _ => value)).Version > 1;

    public Task<bool> DeleteAsync(string key) => _client.DeleteAsync(key);

    public async Task<Func<Task<bool>>> PrepareLockAsync(string name, TimeSpan ttl)
    {
        // The session ends with the client.
        Session session = await _client.OpenSessionAsync(ttl);
        return async () =>
        {
            await using Ownership held = await session.LockAsync(name);
            return held.FencingToken > 0;
        };
    }

    public void Watch(string prefix, Action<int> received) => _ = Task.Run(async () =>
    {
        await foreach (Change change in _client.WatchAsync(prefix, 1))
            received(change.Entry.Value.Memory.Length);
    });

    public void Dispose() => _client.Dispose();
}
