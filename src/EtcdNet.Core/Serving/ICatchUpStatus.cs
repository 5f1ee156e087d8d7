using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Serving;

/// <summary>Tells whether a member's state is recent enough to authorize a request with it.</summary>
public interface ICatchUpStatus
{
    /// <summary>Whether the member has never caught up, so that its auth state means nothing.</summary>
    bool IsJoining { get; }

    /// <summary>Whether the member has caught up with its cluster since it was opened.</summary>
    bool IsCurrent { get; }

    /// <summary>
    /// Whether the member may have missed entries, such as an auth change: it is impaired, or
    /// <see cref="CatchUpAsync"/> has not completed since it started or last lost its leader.
    /// </summary>
    bool MayBeOutdated { get; }

    /// <summary>
    /// Waits until the member has all acknowledged writes. Call it before authorizing a change that is not authorized
    /// again when it is applied.
    /// </summary>
    /// <exception cref="EtcdException">The request timeout has passed, or the member stops.</exception>
    ValueTask CatchUpAsync(CancellationToken cancellation);
}
