using System.Runtime.CompilerServices;

namespace EtcdNet.Client;

public sealed partial class EtcdClient
{
    private const long DefaultTtlSeconds = 10;

    private readonly Lock _renewalsGate = new();

    /// <summary>The connection of all renewals, which must neither wait for other calls nor end them.</summary>
    private ClusterClient Renewals
    {
        get
        {
            lock (_renewalsGate)
            {
                if (field is null)
                    Cluster.Closing.Register((field = LeaseSession.ForkForNotice(Cluster, ttl: 0)).Dispose);
                return field;
            }
        }
    }

    /// <summary>Grants a lease, and renews it until the session is disposed or lost.</summary>
    /// <param name="ttl">
    /// How long the session's keys outlive a process that fails. It is rounded up to whole seconds, and the default is
    /// 10 seconds. The session survives an outage of about half this time.
    /// </param>
    /// <param name="cancellationToken">Cancels the grant.</param>
    /// <exception cref="EtcdClientException">The lease was not granted.</exception>
    public async Task<Session> OpenSessionAsync(TimeSpan? ttl = null, CancellationToken cancellationToken = default)
    {
        long seconds = ttl is { } given ? (long)Math.Ceiling(given.TotalSeconds) : DefaultTtlSeconds;
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(seconds, nameof(ttl));
        try
        {
            LeaseSession lease = await LeaseSession
                .StartAsync(Cluster, seconds, needsNotice: true, Warn, Renewals, cancellationToken)
                .ConfigureAwait(false);
            return new(this, lease, Warn);
        }
        catch (ClientCallException error)
        {
            throw error.ToPublic();
        }
    }

    /// <summary>Returns the leader of an election, and then each new leader or value.</summary>
    /// <remarks>Nothing is returned while there is no leader. After its first read, it outlasts any outage.</remarks>
    /// <param name="name">The name of the election.</param>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    /// <exception cref="EtcdClientException">The first read has failed, or reading is no longer permitted.</exception>
    public async IAsyncEnumerable<Entry> ObserveLeaderAsync(
        Bytes name, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var leaders = QueueOf(name).ObserveAsync(cancellationToken).GetAsyncEnumerator(cancellationToken);
        await using (leaders.ConfigureAwait(false))
        {
            while (await Publicly(leaders.MoveNextAsync()).ConfigureAwait(false))
                yield return Entry.Of(leaders.Current.Kvs[0]);
        }
    }

    internal LockQueue QueueOf(Bytes name) => name.Wire.IsEmpty
        ? throw new ArgumentException("The name is empty.", nameof(name))
        : new(Cluster, name.Wire, Warn);
}
