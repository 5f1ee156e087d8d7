namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>
/// Generates request IDs that are unique across the cluster. They count up from a random 63-bit number chosen at each
/// startup, so they are ordered and never wrap. etcd uses 16 bits of the member ID and the start time instead, which
/// can repeat an ID if two members share those bits or a clock is set back. A member could then mistake another,
/// identical request for its client's request, and respond before the client's request is in the log.
/// </summary>
/// <param name="first">A random number below 2^63.</param>
public sealed class RequestIdGenerator(ulong first)
{
    private ulong _last = first;

    /// <summary>Returns the next ID. Thread-safe.</summary>
    public ulong Next() => Interlocked.Increment(ref _last);
}
