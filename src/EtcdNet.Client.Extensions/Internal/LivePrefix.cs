using Microsoft.Extensions.Logging;

namespace EtcdNet.Client.Extensions.Internal;

/// <summary>Passes the keys below a prefix, without it, to a receiver at the start and after every change.</summary>
internal sealed class LivePrefix(
    EtcdClient client, string prefix, Action<IEnumerable<(string Key, string Value)>> receive, ILogger logger)
    : IDisposable
{
    private readonly CancellationTokenSource _disposed = new();

    /// <summary>Adds a missing slash, so that <c>shop</c> does not include <c>shopping/</c>.</summary>
    public static string FolderOf(string prefix)
    {
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        return prefix.EndsWith('/') ? prefix : prefix + '/';
    }

    /// <summary>Reads the keys within the client's timeouts, and then follows them. Call it once.</summary>
    /// <param name="optional">Whether to log a failure of that read and keep trying, instead of throwing.</param>
    public async Task StartAsync(bool optional)
    {
        try
        {
            Pass(await client.ListAsync(prefix, _disposed.Token).ToListAsync().ConfigureAwait(false));
        }
        catch (EtcdClientException error) when (optional)
        {
            logger.LogWarning(error, "cannot read {Prefix}; continuing without its keys until that succeeds", prefix);
        }
        _ = Repetition.RunAsync($"following {prefix}", FollowAsync, logger, _disposed.Token);
    }

    public void Dispose() => _disposed.Cancel();

    private async Task FollowAsync(CancellationToken cancellation)
    {
        await foreach (PrefixState state in client.FollowAsync(prefix, cancellation).ConfigureAwait(false))
            Pass(state.Values);
    }

    private void Pass(IEnumerable<Entry> entries) =>
        receive(entries.Select(entry => (entry.Key.ToString()[prefix.Length..], entry.Value.ToString())));
}
