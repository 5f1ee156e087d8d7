using EtcdNet.StateMachine.Auth;

namespace EtcdNet.Core.Auth;

/// <summary>Issues and validates authentication tokens of one type (<c>--auth-token</c>).</summary>
public interface ITokenProvider
{
    /// <summary>
    /// Generates the random part of a token, which the login's log entry replicates to every member. Returns an empty
    /// string for self-contained tokens.
    /// </summary>
    string NewPrefix();

    /// <summary>Issues a token to a user whose password was verified.</summary>
    /// <param name="user">The user name.</param>
    /// <param name="revision">The auth revision at which the password was verified.</param>
    /// <param name="applied">The token that applying the login entry derived from the prefix.</param>
    /// <exception cref="StateMachine.Errors.EtcdException">This member can only verify tokens.</exception>
    string Issue(string user, ulong revision, string applied);

    /// <summary>Returns the user that a token identifies, or null if the token is invalid or expired.</summary>
    ValueTask<Caller?> IdentifyAsync(string token, ulong revision, CancellationToken cancellation);

    /// <summary>
    /// Returns the caller that <see cref="IdentifyAsync"/> would return without waiting, or null if that method must
    /// decide. It saves a call the cost of its cancellation token.
    /// </summary>
    Caller? FindKnown(string token, ulong revision) => null;
}
