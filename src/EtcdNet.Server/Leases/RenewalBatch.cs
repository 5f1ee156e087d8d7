using EtcdNet.Server.Auth;
using EtcdNet.Server.Calls;

namespace EtcdNet.Server.Leases;

/// <summary>
/// Renewals on one stream that all arrived before the first was processed, so that one leadership confirmation covers
/// them all.
/// </summary>
/// <param name="Guard">
/// Authorizes the caller: on the leader against up-to-date state, on a follower against its local state. Null allows
/// every caller.
/// </param>
/// <param name="Context">The caller.</param>
public sealed record RenewalBatch(ILeaseGuard? Guard, CallContext Context)
{
    internal Confirmation? Confirmed { get; set; }
}

/// <summary>
/// Records that a quorum confirmed leadership in a term, at some point after the timestamp <c>AskedAt</c>.
/// </summary>
internal readonly record struct Confirmation(ulong Term, long AskedAt);
