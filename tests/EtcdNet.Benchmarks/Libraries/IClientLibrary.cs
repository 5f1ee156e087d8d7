namespace EtcdNet.Benchmarks.Libraries;

/// <summary>A connected client of one library, which is used as its documentation shows.</summary>
internal interface IClientLibrary : IDisposable
{
    Task PutAsync(string key, string value);

    Task<string> GetAsync(string key);

    /// <summary>Watches a prefix from the first revision until disposal, and reports the size of each value.</summary>
    void Watch(string prefix, Action<int> received);
}
