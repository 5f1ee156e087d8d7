namespace EtcdNet.Conformance.Faults;

/// <summary>How clients reach a cluster.</summary>
/// <param name="Endpoints">The addresses as host:port. A client that supports only one uses the first.</param>
/// <param name="Password">The password of root, or null without authentication.</param>
internal sealed record ClientAccess(IReadOnlyList<string> Endpoints, string? Password);

/// <summary>A real client that makes calls when asked, and that watches the key <c>idle</c> if it can.</summary>
internal abstract class SteadyClient(string name) : IAsyncDisposable
{
    /// <summary>How long the event may take once its key has been written.</summary>
    protected static readonly TimeSpan EventLimit = TimeSpan.FromSeconds(30);

    /// <summary>How long a round of calls may take. Each call has a deadline of 60 seconds.</summary>
    protected static readonly TimeSpan RoundLimit = TimeSpan.FromSeconds(240);

    public string Name => name;

    /// <summary>Waits until the watch exists. A script needs no wait, because it creates its watch first.</summary>
    public virtual Task WatchingAsync() => Task.CompletedTask;

    /// <summary>Writes, reads and renews its lease, if any. Returns the names of the calls that failed.</summary>
    public abstract Task<IEnumerable<string>> CallAsync();

    /// <summary>
    /// Starts calls and gives up on them after each of the waits, both by a deadline and by a cancellation. If the
    /// client can, it uses the connection of its watch. Returns the number of calls that did not succeed.
    /// </summary>
    public abstract Task<int> AbandonAsync(IReadOnlyList<TimeSpan> waits);

    /// <summary>Waits for an event. Returns <c>watch</c> if the watch is lost instead.</summary>
    public abstract Task<IEnumerable<string>> WatchAsync();

    public abstract ValueTask DisposeAsync();
}
