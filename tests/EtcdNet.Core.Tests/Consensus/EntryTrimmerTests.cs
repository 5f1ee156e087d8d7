using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests which log entries stay in memory.</summary>
public sealed class EntryTrimmerTests
{
    private readonly RaftEntryLog _entries = new(default, new ConfState(), default, [.. Enumerable.Range(1, 100).Select(Entry)]);
    private readonly ConsensusState _state = new(1, 2);

    [Fact]
    public void A_tail_is_kept_for_followers_that_lag()
    {
        _state.PublishApplied(90, 1);
        _state.PublishReported(90);
        new EntryTrimmer(_entries, _state, catchUpEntries: 10, slack: 5).Trim();
        Assert.Equal(81UL, _entries.FirstIndex);
    }

    [Fact]
    public void Little_is_not_worth_it()
    {
        _state.PublishApplied(16, 1);
        _state.PublishReported(16);
        new EntryTrimmer(_entries, _state, catchUpEntries: 10, slack: 5).Trim();
        Assert.Equal(1UL, _entries.FirstIndex);
    }

    /// <summary>
    /// Raft scans for configuration changes from the last index that it knows is applied. It would stop the member if
    /// those entries were missing.
    /// </summary>
    [Fact]
    public void What_raft_does_not_know_to_be_applied_stays()
    {
        _state.PublishApplied(90, 1);
        _state.PublishReported(30);
        new EntryTrimmer(_entries, _state, catchUpEntries: 0, slack: 0).Trim();
        Assert.Equal(31UL, _entries.FirstIndex);
    }

    [Theory]
    [InlineData(1, false, 100)]
    [InlineData(1, true, 8)]
    [InlineData(3, true, 100)]
    public void Only_a_calm_member_without_others_keeps_less(int voters, bool isCalm, int kept)
    {
        var entries = new RaftEntryLog(default, new ConfState(), default, [.. Enumerable.Range(1, 100).Select(static index => Entry(index) with { Data = new byte[4096] })]);
        _state.PublishAppliedConfiguration(new ConfState { Voters = [.. Enumerable.Range(1, voters).Select(static id => (ulong)id)] });
        _state.PublishApplied(100, 1);
        _state.PublishReported(100);
        new EntryTrimmer(entries, _state, catchUpEntries: 5000, slack: 5).Trim(isCalm);
        Assert.Equal((ulong)(101 - kept), entries.FirstIndex);
    }

    private static Entry Entry(int index) => new(EntryType.Normal, 1, (ulong)index, default);
}
