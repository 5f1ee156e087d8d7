using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Peer.Transport;

/// <summary>Resolves a host, and connects to the first of its addresses that responds (RFC 8305).</summary>
internal static class HostAddresses
{
    /// <summary>How long an attempt runs before the next one starts beside it. Go uses the same delay.</summary>
    public static readonly TimeSpan AttemptDelay = TimeSpan.FromMilliseconds(300);

    private static readonly Dictionary<string, Task<IPAddress[]>> s_lookups = [];

    /// <summary>Returns the addresses of a URL's host. An unspecified address means this machine.</summary>
    public static Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellation)
    {
        // In a URL, the percent sign that precedes an IPv6 zone is escaped.
        if (IPAddress.TryParse(host.Replace("%25", "%", StringComparison.Ordinal), out IPAddress? address))
        {
            return Task.FromResult<IPAddress[]>(address.Equals(IPAddress.Any) ? [IPAddress.Loopback]
                : address.Equals(IPAddress.IPv6Any) ? [IPAddress.IPv6Loopback, IPAddress.Loopback]
                : [address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address]);
        }
        // Concurrent dials share one lookup. The asynchronous methods of Dns would run their lookups one after another.
        lock (s_lookups)
        {
            if (!s_lookups.TryGetValue(host, out Task<IPAddress[]>? lookup))
            {
                s_lookups[host] = lookup = Task.Factory.StartNew(
                    () => LookUp(host), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            }
            return lookup.WaitAsync(cancellation);
        }
    }

    /// <summary>Tries the addresses with alternating families, and closes all connections but the first.</summary>
    public static async Task<T> ConnectAsync<T>(
        IPAddress[] addresses, Func<IPAddress, CancellationToken, Task<T>> connect, TimeProvider time,
        CancellationToken cancellation)
        where T : IDisposable
    {
        var untried = new Queue<IPAddress>(addresses.GroupBy(static address => address.AddressFamily)
            .SelectMany(static family => family.Index()).OrderBy(static one => one.Index)
            .Select(static one => one.Item));
        using var decided = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        List<Task<T>> running = [];
        Task<T>? failed = null;
        try
        {
            while (untried.Count + running.Count > 0)
            {
                cancellation.ThrowIfCancellationRequested();
                if (untried.TryDequeue(out IPAddress? next))
                    running.Add(connect(next, decided.Token));
                Task delay = Task.Delay(
                    untried.Count > 0 ? AttemptDelay : Timeout.InfiniteTimeSpan, time, decided.Token);
                if (await Task.WhenAny([.. running, delay]).ConfigureAwait(false) is not Task<T> ended)
                    continue;
                running.Remove(ended);
                if (ended.IsCompletedSuccessfully)
                    return await ended.ConfigureAwait(false);
                // A refusal comes from the host itself, so it says more than the error of an unusable family.
                if (IsRefused(ended) || failed is null)
                    failed = ended;
            }
            cancellation.ThrowIfCancellationRequested();
            return await (failed ?? throw new SocketException((int)SocketError.NoData)).ConfigureAwait(false);
        }
        finally
        {
            await decided.CancelAsync().ConfigureAwait(false);
            running.ForEach(static attempt => _ = DiscardAsync(attempt));
        }
    }

    private static bool IsRefused(Task attempt) =>
        attempt.Exception?.InnerException is SocketException { SocketErrorCode: SocketError.ConnectionRefused };

    private static async Task DiscardAsync<T>(Task<T> attempt)
        where T : IDisposable
    {
        await ((Task)attempt).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (attempt.IsCompletedSuccessfully)
            (await attempt.ConfigureAwait(false)).Dispose();
    }

    private static IPAddress[] LookUp(string host)
    {
        try
        {
            return Dns.GetHostAddresses(host);
        }
        finally
        {
            lock (s_lookups)
                s_lookups.Remove(host);
        }
    }
}
