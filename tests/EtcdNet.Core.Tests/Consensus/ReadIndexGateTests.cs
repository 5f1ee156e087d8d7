using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Reads;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Consensus;

public sealed class ReadIndexGateTests
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(7);

    private readonly ManualTimeProvider _time = new();
    private readonly ConsensusState _state = new(memberId: 1, clusterId: 9);
    private readonly List<ulong> _rounds = [];
    private readonly ReadIndexGate _gate;

    public ReadIndexGateTests()
    {
        _gate = new ReadIndexGate(lastRound: 0, _state, round => { _rounds.Add(round); return true; }, RequestTimeout, _time);
    }

    [Fact]
    public void Reads_that_come_during_a_round_share_the_next_one()
    {
        Task first = _gate.WaitAsync(CancellationToken.None).AsTask();
        Task second = _gate.WaitAsync(CancellationToken.None).AsTask();
        Task third = _gate.WaitAsync(CancellationToken.None).AsTask();
        Assert.Equal([1UL], _rounds);

        _gate.Confirmed(1, index: 0);
        Assert.True(first.Wait(TimeSpan.FromSeconds(30)));
        Assert.Equal([1UL, 2UL], _rounds);
        Assert.False(second.IsCompleted);

        _gate.Confirmed(2, index: 0);
        Assert.True(Task.WaitAll([second, third], TimeSpan.FromSeconds(30)));
    }

    [Fact]
    public void A_confirmed_read_waits_until_its_index_is_applied()
    {
        Task read = _gate.WaitAsync(CancellationToken.None).AsTask();
        _gate.Confirmed(1, index: 5);
        _state.PublishApplied(4, 1);
        _gate.Applied();
        Assert.False(read.IsCompleted);
        _state.PublishApplied(5, 1);
        _gate.Applied();
        Assert.True(read.Wait(TimeSpan.FromSeconds(30)));
    }

    [Fact]
    public void A_member_that_leads_alone_asks_nobody_once_its_own_term_is_applied()
    {
        _state.PublishConfiguration(new ConfState { Voters = [1] });
        _state.PublishLeadership(term: 2, leader: 1, commit: 3);
        Assert.False(_gate.WaitAsync(CancellationToken.None).AsTask().IsCompleted);
        _state.PublishApplied(4, term: 2);
        Assert.True(_gate.WaitAsync(CancellationToken.None).AsTask().IsCompletedSuccessfully);

        _state.PublishConfiguration(new ConfState { Voters = [1, 2] });
        Assert.False(_gate.WaitAsync(CancellationToken.None).AsTask().IsCompleted);
    }

    [Fact]
    public void A_sole_leader_first_applies_what_a_removed_peer_may_have_acknowledged()
    {
        _state.PublishConfiguration(new ConfState { Voters = [1] });
        _state.PublishLeadership(term: 2, leader: 1, commit: 6);
        _state.PublishSharedCommit(5);
        _state.PublishApplied(4, term: 2);
        Assert.False(_gate.WaitAsync(CancellationToken.None).AsTask().IsCompleted);
        _state.PublishApplied(5, term: 2);
        Assert.True(_gate.WaitAsync(CancellationToken.None).AsTask().IsCompletedSuccessfully);
    }

    [Fact]
    public async Task Time_and_leader_changes_end_a_round_with_etcds_errors()
    {
        Task lost = _gate.WaitAsync(CancellationToken.None).AsTask();
        _gate.LeaderChanged();
        Assert.Equal(EtcdError.LeaderChanged.Message, (await Assert.ThrowsAsync<EtcdException>(() => lost)).Message);

        Task slow = _gate.WaitAsync(CancellationToken.None).AsTask();
        _time.Advance(TimeSpan.FromMilliseconds(600));
        _gate.Tick();
        Assert.Equal([1UL, 2UL, 2UL], _rounds);
        _time.Advance(RequestTimeout);
        _gate.Tick();
        Assert.Equal(EtcdError.Timeout.Message, (await Assert.ThrowsAsync<EtcdException>(() => slow)).Message);

        Task unapplied = _gate.WaitAsync(CancellationToken.None).AsTask();
        _gate.Confirmed(3, index: 100);
        _time.Advance(RequestTimeout);
        _gate.Tick();
        Assert.Equal(EtcdError.TimeoutWaitAppliedIndex.Message, (await Assert.ThrowsAsync<EtcdException>(() => unapplied)).Message);
        Assert.Equal(2, _gate.Failed);
        Assert.Equal(1, _gate.Slow);
    }

    [Fact]
    public async Task A_closed_gate_lets_nobody_wait()
    {
        Task before = _gate.WaitAsync(CancellationToken.None).AsTask();
        _gate.Close(EtcdError.Stopped.ToException());
        await Assert.ThrowsAsync<EtcdException>(() => before);
        await Assert.ThrowsAsync<EtcdException>(() => _gate.WaitAsync(CancellationToken.None).AsTask());
    }

    [Fact]
    public void Reads_that_come_together_share_a_round_and_are_told_together()
    {
        var place = new ReadingPlace();
        Task[] reads = [.. Enumerable.Range(0, 20).Select(_ => _gate.WaitAsync(place.Client()).AsTask())];
        Assert.Empty(_rounds);
        place.EndReading();
        Assert.Equal([1UL], _rounds);

        // Later reads wait for the next round. It starts only after the first round ends and the whole batch is read.
        Task late = _gate.WaitAsync(place.Client()).AsTask();
        _gate.Confirmed(1, index: 0);
        Assert.Equal([1UL], _rounds);
        place.EndReading();
        Assert.Equal([1UL, 2UL], _rounds);

        Assert.All(reads, static read => Assert.False(read.IsCompleted));
        Assert.Single(place.Answers).Execute();
        Assert.All(reads, static read => Assert.True(read.IsCompletedSuccessfully));
        Assert.False(late.IsCompleted);
    }

    [Fact]
    public async Task A_read_of_somebody_else_does_not_wait_for_those_that_are_being_read()
    {
        var place = new ReadingPlace();
        Task together = _gate.WaitAsync(place.Client()).AsTask();
        Task alone = _gate.WaitAsync(CancellationToken.None).AsTask();
        Assert.Equal([1UL], _rounds);
        _gate.Confirmed(1, index: 0);
        await alone.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Single(place.Answers).Execute();
        Assert.True(together.IsCompletedSuccessfully);
        place.EndReading();
        Assert.Equal([1UL], _rounds);
    }

    [Fact]
    public void Reads_do_not_wait_for_a_place_that_is_held_up()
    {
        ReadingPlace heldUp = new(), other = new();
        _ = _gate.WaitAsync(heldUp.Client()).AsTask();
        _ = _gate.WaitAsync(other.Client()).AsTask();
        other.EndReading();
        Assert.Equal([1UL], _rounds);
        heldUp.EndReading();
        Assert.Equal([1UL], _rounds);
    }

    [Fact]
    public async Task Who_does_not_wait_any_longer_is_let_go_and_the_others_are_not()
    {
        var place = new ReadingPlace();
        using var leaving = new CancellationTokenSource();
        Task gone = _gate.WaitAsync(place.Client(leaving.Token)).AsTask();
        Task stays = _gate.WaitAsync(place.Client()).AsTask();
        place.EndReading();
        leaving.Cancel();
        _gate.Tick();
        _gate.Tick();
        Assert.Single(place.Answers).Execute();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => gone.WaitAsync(TimeSpan.FromSeconds(30)));
        Assert.False(stays.IsCompleted);

        _gate.LeaderChanged();
        place.Answers[1].Execute();
        Assert.Equal(EtcdError.LeaderChanged.Message, (await Assert.ThrowsAsync<EtcdException>(() => stays.WaitAsync(TimeSpan.FromSeconds(30)))).Message);
    }

    /// <summary>Simulates a transport that reads requests and completes them in batches.</summary>
    private sealed class ReadingPlace
    {
        private readonly List<IThreadPoolWorkItem> _atTheEnd = [];
        private readonly Action<IThreadPoolWorkItem> _postAnswer;

        public ReadingPlace() => _postAnswer = Answers.Add;

        public List<IThreadPoolWorkItem> Answers { get; } = [];

        public ReadClient Client(CancellationToken cancellation = default) => new ReadClient(_postAnswer, _atTheEnd.Add, cancellation);

        public void EndReading()
        {
            foreach (IThreadPoolWorkItem work in _atTheEnd)
                work.Execute();
            _atTheEnd.Clear();
        }
    }

    private sealed record ReadClient(Action<IThreadPoolWorkItem>? PostCompletion, Action<IThreadPoolWorkItem>? PostBatch, CancellationToken Cancellation) : IWaitingClient
    {
        public TimeSpan? TimeLeft => null;
    }
}
