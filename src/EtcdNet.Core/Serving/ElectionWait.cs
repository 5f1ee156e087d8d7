using EtcdNet.Core.Consensus.Loop;

namespace EtcdNet.Core.Serving;

/// <summary>
/// Lets a call wait for the election that follows the loss of a leader. When a leader crashes, its clients reopen their
/// streams on other members at once, and the error "no leader" would end their watches. etcd accepts those streams,
/// because it notices the crash only after an election timeout, and then keeps them through a failed election.
/// </summary>
internal sealed class ElectionWait(Func<bool> hasLeader, TimeSpan electionTimeout, TimeProvider time)
{
    /// <summary>The number of election timeouts for which streams outlast the loss of a leader.</summary>
    public const int TimeoutsMax = 3;

    private readonly Lock _gate = new();
    private TaskCompletionSource? _elected;
    private long? _lostAt;

    /// <summary>Call it after the change has been published.</summary>
    public void OnLeaderChanged(LeaderChange change)
    {
        lock (_gate)
        {
            if (change.Leader == 0)
            {
                _lostAt ??= time.GetTimestamp();
                return;
            }
            _elected?.SetResult();
            (_elected, _lostAt) = (new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), null);
        }
    }

    /// <summary>Completes when a leader is known, or three election timeouts after the last one was lost.</summary>
    public async Task WaitAsync(CancellationToken cancellation)
    {
        Task elected;
        lock (_gate)
        {
            TimeSpan waited = _lostAt is { } lost ? time.GetElapsedTime(lost) : TimeSpan.Zero;
            TimeSpan left = (TimeoutsMax * electionTimeout) - waited;
            if (_elected is null || hasLeader() || left <= TimeSpan.Zero)
                return;
            elected = _elected.Task.WaitAsync(left, time, cancellation);
        }
        await elected.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
    }
}
