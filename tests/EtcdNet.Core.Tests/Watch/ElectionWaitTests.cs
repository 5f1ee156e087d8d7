using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Serving;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Watch;

public sealed class ElectionWaitTests
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    private readonly ManualTimeProvider _time = new();
    private readonly ElectionWait _election;
    private ulong _leader;

    public ElectionWaitTests() => _election = new ElectionWait(() => _leader != 0, s_timeout, _time);

    [Fact]
    public async Task A_call_waits_only_between_the_loss_of_a_leader_and_the_next_one()
    {
        Assert.True(_election.WaitAsync(default).IsCompletedSuccessfully);
        Change(leader: 1);
        Assert.True(_election.WaitAsync(default).IsCompletedSuccessfully);

        // The loss is published before it is reported.
        _leader = 0;
        Task waiting = _election.WaitAsync(default);
        Change(leader: 0);
        Assert.False(waiting.IsCompleted);
        Change(leader: 2);

        await waiting.WaitAsync(s_limit);
    }

    [Fact]
    public async Task A_call_outlasts_a_split_vote_but_failed_elections_do_not_extend_the_wait()
    {
        Change(leader: 1);
        Change(leader: 0);
        // After a split vote, the next election starts within two timeouts.
        _time.Advance(2.5 * s_timeout);
        Change(leader: 0);
        Task waiting = _election.WaitAsync(default);
        Assert.False(waiting.IsCompleted);

        _time.Advance(s_timeout / 2);

        await waiting.WaitAsync(s_limit);
        Assert.True(_election.WaitAsync(default).IsCompletedSuccessfully);
    }

    private void Change(ulong leader) => _election.OnLeaderChanged(new LeaderChange(_leader = leader, 0, 0, 0));
}
