using EtcdNet.Raft;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>
/// Starts elections among members whose own timeout is too long to expire during a test. It acts only while no member
/// leads, so a pause of any thread cannot replace a leader.
/// </summary>
internal sealed class Elections : IAsyncDisposable
{
    /// <summary>The members' election timeout, which is longer than any wait of a test.</summary>
    public static readonly TimeSpan MemberTimeout = TimeSpan.FromMinutes(2);

    private const int ChecksPerPreVote = 10;
    // A member that has won its pre-vote is probably only slow, and a rival could depose it right after its election.
    private const int ChecksPerVote = 100;
    private readonly PeriodicTimer _timer = new(TimeSpan.FromMilliseconds(50));
    private readonly Task _running;

    public Elections(Func<IReadOnlyCollection<RunningMember>> members) => _running = Task.Run(() => RunAsync(members));

    /// <summary>Lets the election timeout of a member that cannot reach a quorum expire.</summary>
    public static Task TimeOutAsync(RunningMember member) => member.Consensus.Loop.InspectAsync(
        node =>
        {
            for (int tick = 0; node.Leader != 0 && tick < 2 * member.Consensus.ElectionTicks; tick++)
                node.Tick();
            Assert.Equal(0UL, node.Leader);
            return true;
        },
        CancellationToken.None);

    public async ValueTask DisposeAsync()
    {
        _timer.Dispose();
        await _running;
    }

    private static void Campaign(RunningMember member)
    {
        ulong term = member.Status.Current.Term;
        member.Consensus.Loop.Post(node =>
        {
            // The member may have voted for another one in the meantime.
            if (node.Leader == 0 && node.Term == term)
                node.Campaign();
        });
    }

    private async Task RunAsync(Func<IReadOnlyCollection<RunningMember>> members)
    {
        // Any member may become the first leader.
        int turn = Random.Shared.Next(60), checks = 0;
        while (await _timer.WaitForNextTickAsync())
        {
            RunningMember[] all = [.. members()];
            if (all.Length < 2 || all.Any(static member => member.Status.Current.IsLeader))
            {
                checks = 0;
                continue;
            }

            bool isVoting = all.Any(static member => member.Consensus.Loop.Node.Role == RaftRole.Candidate);
            if (isVoting ? ++checks % ChecksPerVote == 0 : ++checks % ChecksPerPreVote == 2)
                Campaign(all[turn++ % all.Length]);
        }
    }
}
