using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Raft;
using Serilog;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>
/// Speeds up the first election after startup (<c>--initial-election-tick-advance</c>). Once the peers are connected,
/// it fast-forwards all but two ticks of the election timeout, which leaves time to hear from an existing leader.
/// Without this, a cluster with a one-minute timeout would be unavailable for a minute after startup.
/// </summary>
/// <remarks>
/// As in etcd, at least two peers must be connected, and always enough for a quorum. Unlike in etcd, one peer is enough
/// in a two-member cluster. It gives up after five seconds, the time needed to detect a dead connection, by when the
/// timeout has usually expired anyway.
/// </remarks>
internal sealed class FirstElection(ConsensusState state, Func<IPeerClient?> client, Action<int> advance, int electionTicks, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan s_connectTimeout = TimeSpan.FromSeconds(5);
    private readonly ILogger _log = log.ForContext<FirstElection>();

    /// <summary>
    /// Waits for the peers to connect, then advances the election timer. Has no effect on a sole voter.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        long started = time.GetTimestamp();
        while (state.Leader == 0 && time.GetElapsedTime(started) < s_connectTimeout)
        {
            if (IsConnected())
            {
                _log.Information("initialized peer connections; fast-forwarding election ticks; {ForwardTicks} of {ElectionTicks}", electionTicks - 2, electionTicks);
                advance(electionTicks - 2);
                return;
            }

            await Task.Delay(s_interval, time, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Ticks the node until it learns of a leader or starts campaigning. Call on the Raft loop's thread.
    /// </summary>
    public static void Advance(RaftNode node, int ticks)
    {
        for (int i = 0; i < ticks && node.Leader == 0 && node.Role == RaftRole.Follower; i++)
            node.Tick();
    }

    private bool IsConnected()
    {
        ConfState configuration = state.Configuration;
        int voters = configuration.Voters.Count;
        int others = configuration.Voters.Count(id => id != state.MemberId);
        if (others == 0)
            return false;
        int connected = configuration.Voters.Count(id => id != state.MemberId && client()?.ActiveSince(id) is not null);
        return connected >= Math.Max(voters / 2, Math.Min(2, others));
    }
}
