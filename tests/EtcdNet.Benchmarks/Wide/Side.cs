using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Wide;

/// <summary>One side of the comparison, with the servers and files that its rows share. Not thread-safe.</summary>
internal sealed class Side(ServerTarget target, Dataset data, bool isQuick)
{
    private const int QuickDivisor = 5;
    private readonly OrderedDictionary<string, object> _shared = [];

    /// <summary>The server program: EtcdNet, etcd, or the EtcdNet build that replaces etcd.</summary>
    public ServerTarget Target { get; } = target;

    /// <summary>The keys and values, which are the same on both sides.</summary>
    public Dataset Data { get; } = data;

    /// <summary>How long a row that is sized by time runs.</summary>
    public TimeSpan Duration => TimeSpan.FromMilliseconds(Scaled(600));

    /// <summary>Returns a count, which <c>--quick</c> reduces.</summary>
    public int Scaled(int count) => isQuick ? Math.Max(1, count / QuickDivisor) : count;

    /// <summary>Returns the named resource of this stage, and creates it on first use.</summary>
    public async Task<T> SharedAsync<T>(string name, Func<Task<T>> create)
        where T : notnull
    {
        if (!_shared.TryGetValue(name, out object? resource))
        {
            resource = await create();
            _shared.Add(name, resource);
        }

        return (T)resource;
    }

    /// <summary>Disposes of the shared resources, the newest first.</summary>
    public async Task EndStageAsync()
    {
        object[] resources = [.. _shared.Values.Reverse()];
        _shared.Clear();
        foreach (object resource in resources)
        {
            if (resource is IAsyncDisposable asynchronous)
                await asynchronous.DisposeAsync();
            else
                (resource as IDisposable)?.Dispose();
        }
    }
}
