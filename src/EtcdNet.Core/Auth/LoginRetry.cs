using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Auth;

/// <summary>Keeps a temporary failure of a login from permanently ending the watches of a Go client.</summary>
/// <remarks>
/// etcd's Go client logs in before it opens a stream, so it does that after every restart of a member. It converts each
/// error message that it knows, such as "etcdserver: leader changed", to an error without a gRPC status, and a watch
/// treats such an error as fatal. It retries only Unavailable and Internal with a message that it does not know.
/// Repeating a login is always safe: at worst it creates a token that is never used.
/// </remarks>
internal static class LoginRetry
{
    /// <summary>Maximum number of login attempts while the leader keeps changing.</summary>
    public const int MaxAttempts = 3;

    /// <summary>Runs a login, and repeats it if a leader change interrupts it.</summary>
    /// <param name="login">Makes one attempt.</param>
    /// <param name="hasLeader">Whether the member has a leader. If not, that is the cause of a timeout.</param>
    /// <exception cref="EtcdException">
    /// Unavailable, with the cause after a prefix, for a temporary failure. Other errors are not changed.
    /// </exception>
    public static async ValueTask<T> RunAsync<T>(Func<ValueTask<T>> login, Func<bool> hasLeader)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await login().ConfigureAwait(false);
            }
            catch (EtcdException error) when (IsTemporary(error))
            {
                if (attempt == MaxAttempts || !IsLeaderChange(error))
                {
                    bool isLeaderless = error.Message == EtcdError.Timeout.Message && !hasLeader();
                    string cause = isLeaderless ? EtcdError.NoLeader.Message : error.Message;
                    string message = $"login failed, try again: {cause}";
                    throw new EtcdException(GrpcStatus.Unavailable, message) { Limit = error.Limit };
                }
            }
        }
    }

    private static bool IsTemporary(EtcdException error) =>
        error.Code == GrpcStatus.Unavailable || error.Message == EtcdError.RequestTooManyRequests.Message;

    private static bool IsLeaderChange(EtcdException error) =>
        error.Message == EtcdError.LeaderChanged.Message || error.Message == EtcdError.TimeoutDueToLeaderFail.Message;
}
