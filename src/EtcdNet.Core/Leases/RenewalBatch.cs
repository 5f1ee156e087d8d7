using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Core.Leases;

/// <summary>
/// Renewals on one stream that all arrived before the first was processed, so that one leadership confirmation or one
/// forwarded request covers them all.
/// </summary>
/// <param name="Guard">
/// Authorizes the caller: on the leader against up-to-date state, on a follower against its local state. Null allows
/// every caller.
/// </param>
/// <param name="Context">The caller.</param>
/// <param name="Following">The requests after the one that is being processed.</param>
public sealed record RenewalBatch(ILeaseGuard? Guard, CallContext Context, Queue<LeaseKeepAliveRequest> Following)
{
    /// <summary>The most renewals in a batch.</summary>
    public const int SizeMax = 4096;

    /// <summary>Replaces the TTL of a forwarded renewal that must wait for a revocation or a checkpoint.</summary>
    public const long Deferred = -1;

    internal Confirmation? Confirmed { get; set; }

    /// <summary>
    /// How many of <see cref="Following"/> to authorize and forward next. It shrinks if the leader handles only a few.
    /// </summary>
    internal int ForwardedMax { get; set; } = SizeMax;

    /// <summary>The TTLs of the first of <see cref="Following"/>, if they were forwarded with that request.</summary>
    internal ArraySegment<long> Forwarded { get; set; } = ArraySegment<long>.Empty;
}

/// <summary>
/// Records that a quorum confirmed leadership in a term, at some point after the timestamp <c>AskedAt</c>.
/// </summary>
internal readonly record struct Confirmation(ulong Term, long AskedAt);
