namespace EtcdNet.Benchmarks.Libraries;

/// <summary>A connected client of one library, which is used as its documentation shows.</summary>
internal interface IClientLibrary : IDisposable
{
    Task PutAsync(string key, string value);

    Task<string> GetAsync(string key);

    /// <summary>Reads all keys with a prefix, and returns their number.</summary>
    Task<int> ListAsync(string prefix);

    /// <summary>Reads a key, and replaces its value unless it has changed since. Returns whether it did.</summary>
    Task<bool> UpdateAsync(string key, string value);

    /// <summary>Deletes a key, and returns whether it existed.</summary>
    Task<bool> DeleteAsync(string key);

    /// <summary>Grants a lease. Returns an operation that takes a lock with it and releases the lock.</summary>
    Task<Func<Task<bool>>> PrepareLockAsync(string name, TimeSpan ttl);

    /// <summary>Watches a prefix from the first revision until disposal, and reports the size of each value.</summary>
    void Watch(string prefix, Action<int> received);
}
