using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Membership;

/// <summary>Forwards a request that only the leader can handle.</summary>
internal static class LeaderForwarder
{
    /// <summary>Sends a request to the current leader, and cancels it when that leader is replaced.</summary>
    /// <param name="asked">The status that identifies the leader.</param>
    /// <param name="ask">Sends the request.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <exception cref="EtcdException">
    /// TimeoutDueToLeaderFail if the leader changed, in which case the outcome is unknown, or any error from
    /// <paramref name="ask"/>.
    /// </exception>
    public static async ValueTask<T> AskAsync<T>(ConsensusStatus asked, Func<CancellationToken, ValueTask<T>> ask, CancellationToken cancellation)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, asked.Replaced);
        try
        {
            return await ask(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (asked.Replaced.IsCancellationRequested && !cancellation.IsCancellationRequested)
        {
            throw EtcdError.TimeoutDueToLeaderFail.ToException();
        }
    }
}
