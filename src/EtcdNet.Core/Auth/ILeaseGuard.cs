using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Core.Auth;

/// <summary>The permission that a lease call needs on the lease's keys.</summary>
public enum LeaseAccess
{
    /// <summary>The call reveals the keys or their lease (TimeToLive with keys, or listing leases).</summary>
    Read,

    /// <summary>The call extends the keys' lifetime (keep-alive).</summary>
    Write,
}

/// <summary>Authorizes lease calls. See docs/internals/state-machine.md.</summary>
public interface ILeaseGuard
{
    /// <summary>
    /// Requires the given access to every key or, without keys, any authenticated user. The keys are enumerated only if
    /// necessary.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">The caller is not authorized.</exception>
    ValueTask CheckAsync(CallContext context, LeaseAccess access, IEnumerable<ReadOnlyMemory<byte>> keys);

    /// <summary>Adds the caller's identity to the header of a request before it is proposed.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">UserEmpty, or the token is not valid.</exception>
    ValueTask StampAsync(CallContext context, InternalRaftRequest request);
}
