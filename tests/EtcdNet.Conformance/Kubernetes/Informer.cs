using System.Collections.Concurrent;
using System.Text.Json;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Kubernetes;

/// <summary>
/// Follows a collection to which objects are only added, as Kubernetes' controllers do: it lists, watches from there,
/// and starts again if the watch ends. The API server ends its watches if its member has no leader for a while.
/// </summary>
internal sealed class Informer : IAsyncDisposable
{
    // Whether each name arrived in an event rather than in a list.
    private readonly ConcurrentDictionary<string, bool> _names = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _following;
    private volatile bool _isWatching;

    public Informer(ApiServer api, string path) => _following = Task.Run(() => FollowAsync(api, path));

    /// <summary>The names of the known objects, in order.</summary>
    public IEnumerable<string> Names => _names.Keys.Order(StringComparer.Ordinal);

    /// <summary>Returns the names in a list of objects.</summary>
    public static IEnumerable<string> NamesIn(JsonElement list) =>
        list.GetProperty("items").EnumerateArray().Select(NameOf);

    /// <summary>Waits until a watch is open.</summary>
    public Task WatchingAsync() => UntilAsync(() => _isWatching, "an open watch");

    /// <summary>Waits for an object, and returns whether it arrived in an event.</summary>
    public async Task<bool> ReceiveAsync(string name)
    {
        await UntilAsync(() => _names.ContainsKey(name), $"the object {name}");
        return _names[name];
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    private static string NameOf(JsonElement item) => item.GetProperty("metadata").GetProperty("name").GetString()!;

    private Task UntilAsync(Func<bool> condition, string awaited) => Deadline.UntilAsync(
        async () =>
        {
            if (_following.IsCompleted)
                await _following;
            return condition();
        },
        ProcessCluster.Limit,
        awaited);

    private async Task FollowAsync(ApiServer api, string path)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (await pace.WaitForNextTickAsync(_stop.Token))
        {
            JsonElement list = await api.GetAsync(path);
            if (list.GetProperty("kind").ValueEquals("Status"))
                continue;
            foreach (string name in NamesIn(list))
                _names.TryAdd(name, false);
            string version = list.GetProperty("metadata").GetProperty("resourceVersion").GetString()!;
            try
            {
                await WatchAsync(api, $"{path}?watch=true&resourceVersion={version}");
            }
            catch (HttpRequestException error) when (error.StatusCode is not null)
            {
                // The API server rejects watches while it refills its cache.
            }
            _isWatching = false;
        }
    }

    private async Task WatchAsync(ApiServer api, string path)
    {
        using var events = new StreamReader(await api.OpenAsync(path, _stop.Token));
        _isWatching = true;
        while (await events.ReadLineAsync(_stop.Token) is { } line)
        {
            using var change = JsonDocument.Parse(line);
            string? type = change.RootElement.GetProperty("type").GetString();
            if (type == "ERROR")
                return;
            string name = NameOf(change.RootElement.GetProperty("object"));
            Assert.True(type == "ADDED" && _names.TryAdd(name, true), $"an unexpected or repeated event: {line}");
        }
    }
}
