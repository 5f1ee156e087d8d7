namespace EtcdNet.StateMachine.Leases;

/// <summary>A lease. The keys attached to it are deleted when it expires or is revoked.</summary>
public sealed class Lease
{
    internal Lease(long id, long ttl, long remainingTtl)
    {
        Id = id;
        Ttl = ttl;
        RemainingTtl = remainingTtl;
    }

    /// <summary>The lease ID, chosen by the client or the server; never 0.</summary>
    public long Id { get; }

    /// <summary>The granted TTL in seconds.</summary>
    public long Ttl { get; }

    /// <summary>
    /// The remaining TTL in seconds at the last lease checkpoint, or 0 if there has been no checkpoint.
    /// </summary>
    public long RemainingTtl { get; internal set; }

    /// <summary>Whether keys had this ID before the grant; null if this process has not applied the grant.</summary>
    internal bool? HasOlderKeys { get; set; }

    /// <summary>The number of attached keys.</summary>
    internal int KeyCount { get; set; }

    /// <summary>The memory that a list of the keys needs.</summary>
    internal long ListBytes { get; set; }

    /// <summary>The attached keys that <see cref="LeasedKeys"/> does not store. Guarded by the store's lock.</summary>
    internal HashSet<ReadOnlyMemory<byte>>? LongKeys { get; set; }
}
