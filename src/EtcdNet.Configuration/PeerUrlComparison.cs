using System.Net;
using System.Net.Sockets;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>
/// Compares lists of peer URLs, matching host names with their addresses. As in etcd, identical URLs need no lookup.
/// Failed lookups are retried, because the DNS service may be starting at the same time as this member.
/// </summary>
/// <param name="resolve">Resolves a host; throws <see cref="SocketException"/> if it has no addresses.</param>
/// <param name="time">The clock for retries.</param>
/// <param name="log">The logger.</param>
internal sealed class PeerUrlComparison(Func<string, CancellationToken, Task<IPAddress[]>> resolve, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan s_resolveTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    private readonly ILogger _log = log.ForContext<PeerUrlComparison>();
    private readonly SortedDictionary<string, IPAddress[]> _names = new(StringComparer.OrdinalIgnoreCase);
    private long? _started;

    /// <summary>Uses the system's resolver.</summary>
    public PeerUrlComparison(ILogger log)
        : this(Dns.GetHostAddressesAsync, TimeProvider.System, log)
    {
    }

    /// <summary>
    /// The lookup results in parentheses, to append to an error message; empty if there were no lookups.
    /// </summary>
    public string Findings => _names.Count == 0 ? "" : $" ({string.Join("; ", _names.Select(static name =>
        name.Value.Length == 0 ? $"{name.Key} cannot be resolved" : $"{name.Key} is {string.Join(", ", name.Value.Select(static address => address.ToString()))}"))})";

    /// <summary>Returns false if the lists differ regardless of what their host names resolve to.</summary>
    public static bool MayBeSame(IReadOnlyCollection<EtcdUrl> one, IReadOnlyCollection<EtcdUrl> other)
    {
        EtcdUrl[] open = [.. other.Except(one)];
        return one.Count == other.Count && one.Except(other).All(url => open.Any(candidate =>
            IsSamePort(url, candidate) && (IsName(url) || IsName(candidate) || (url.Address is { } address && address.Equals(candidate.Address)))));
    }

    /// <summary>Whether the URLs of the two lists match one to one.</summary>
    public async Task<bool> AreSameAsync(IReadOnlyCollection<EtcdUrl> one, IReadOnlyCollection<EtcdUrl> other, CancellationToken cancellation)
    {
        var open = other.ToList();
        EtcdUrl[] different = [.. one.Where(url => !open.Remove(url))];
        if (different.Length != open.Count)
            return false;
        foreach (EtcdUrl url in different)
        {
            if (await CounterpartAsync(url, open, cancellation).ConfigureAwait(false) is not { } counterpart)
                return false;
            open.Remove(counterpart);
        }
        return true;
    }

    private async Task<EtcdUrl?> CounterpartAsync(EtcdUrl url, IEnumerable<EtcdUrl> among, CancellationToken cancellation)
    {
        foreach (EtcdUrl candidate in among.Where(candidate => IsSamePort(url, candidate)))
        {
            IReadOnlyList<IPAddress> addresses = await AddressesAsync(url, cancellation).ConfigureAwait(false);
            if (addresses.Intersect(await AddressesAsync(candidate, cancellation).ConfigureAwait(false)).Any())
                return candidate;
        }
        return null;
    }

    private static bool IsSamePort(EtcdUrl url, EtcdUrl other) => !url.IsUnix && other.Scheme == url.Scheme && other.Port == url.Port;

    /// <summary>
    /// Whether the URL's host needs a DNS lookup. As in etcd, localhost is not resolved, because it refers to a
    /// different machine on each member.
    /// </summary>
    private static bool IsName(EtcdUrl url) => url.Address is null && url.Host != "localhost";

    private async Task<IReadOnlyList<IPAddress>> AddressesAsync(EtcdUrl url, CancellationToken cancellation)
    {
        if (url.Address is { } address)
            return [address];
        if (!IsName(url))
            return [];
        if (!_names.TryGetValue(url.Host, out IPAddress[]? known))
            _names[url.Host] = known = await ResolveAsync(url, cancellation).ConfigureAwait(false);
        return known;
    }

    private async Task<IPAddress[]> ResolveAsync(EtcdUrl url, CancellationToken cancellation)
    {
        long started = _started ??= time.GetTimestamp();
        while (true)
        {
            try
            {
                return await resolve(url.Host, cancellation).ConfigureAwait(false);
            }
            catch (SocketException error)
            {
                _log.ForContext("url", url.Text).ForContext("host", url.Host).ForContext("retry-interval", s_pause).ForContext("error", error.Message)
                    .Warning("failed to resolve URL Host");
            }
            if (time.GetElapsedTime(started) >= s_resolveTimeout)
                return [];
            await Task.Delay(s_pause, time, cancellation).ConfigureAwait(false);
        }
    }
}
