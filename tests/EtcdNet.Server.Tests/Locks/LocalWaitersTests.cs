using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Locks;
using Google.Protobuf;

namespace EtcdNet.Server.Tests.Locks;

/// <summary>Tests which call deletes a queue entry that several calls share.</summary>
public sealed class LocalWaitersTests
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("l/1");
    private readonly CallContext _caller = new();
    private readonly LocalWaiters _waiters = new();

    [Fact]
    public async Task An_entry_is_nobodys_when_the_last_call_leaves_it_and_none_was_told_that_it_holds_it()
    {
        await StandAsync(7, 7, 7);
        Assert.Null(GiveUp(7));
        Assert.Null(Hold(7));
        Assert.Null(GiveUp(7));
        Assert.Equal(0, _waiters.Count);

        // One call has lost its entry, and another call has created a new one.
        await StandAsync(7, 9);
        Assert.Null(Hold(7));
        Assert.Equal(9, GiveUp(9));
        _waiters.Deleted(s_key);
        await StandAsync(7, 9);
        Assert.Equal(9, GiveUp(9));
        Assert.Equal(7, GiveUp(7));

        // A call that arrives while its entry is being deleted waits for the deletion.
        ValueTask entering = _waiters.EnterAsync(s_key, default);
        _waiters.Deleted(s_key);
        Assert.False(entering.IsCompleted);
        _waiters.Deleted(s_key);
        await entering;
        _waiters.Settle(s_key, 11);
        Assert.Null(Keep(11));
        Assert.Equal(0, _waiters.Count);
    }

    [Fact]
    public async Task An_entry_that_was_left_to_other_calls_goes_with_the_last_of_them_that_does_not_hold_it()
    {
        // The entry is left to a call that has not resolved its entry yet and would normally keep it.
        await StandAsync(7);
        await _waiters.EnterAsync(s_key, default);
        Assert.Null(GiveUp(7));
        _waiters.Settle(s_key, 7);
        Assert.Equal(7, Keep(7));
        _waiters.Deleted(s_key);
        Assert.Equal(0, _waiters.Count);

        // The remaining call never resolves its entry, so the entry is deleted as the caller that abandoned it.
        await StandAsync(7);
        await _waiters.EnterAsync(s_key, default);
        Assert.Null(GiveUp(7));
        AbandonedWaiter? nobodys = _waiters.LeaveUnsettled(s_key);
        Assert.Equal((7, _caller), (nobodys!.Entry.Revision, nobodys.Caller));
        _waiters.Deleted(s_key);

        // The entry is left to a call that acquires the lock while another call still waits.
        await StandAsync(7, 7, 7);
        Assert.Null(GiveUp(7));
        Assert.Null(Hold(7));
        Assert.Null(Keep(7));
        Assert.Equal(0, _waiters.Count);

        // A call that found an existing entry cannot know that it is not held. Only the call that created it knows.
        await StandAsync(7, 7);
        Assert.Null(GiveUpFound(7));
        Assert.Null(Keep(7));
        await StandAsync(7, 7, 7);
        Assert.Null(GiveUp(7));
        Assert.Null(GiveUpFound(7));
        Assert.Equal(7, Keep(7));
        _waiters.Deleted(s_key);
        Assert.Equal(0, _waiters.Count);

        // Late results for an older entry do not affect the current one.
        await StandAsync(7, 7, 9, 9, 9);
        Assert.Null(Hold(9));
        Assert.Null(Hold(7));
        Assert.Null(GiveUp(9));
        Assert.Null(GiveUp(7));
        Assert.Null(GiveUp(9));
        Assert.Equal(0, _waiters.Count);
    }

    private long? GiveUp(long revision) => _waiters.Leave(Entry(revision), _caller, holds: false)?.Entry.Revision;

    private long? GiveUpFound(long revision) => _waiters.Leave(Entry(revision, isFound: true), _caller, holds: false)?.Entry.Revision;

    private long? Hold(long revision) => _waiters.Leave(Entry(revision, isFound: true), new CallContext(), holds: true)?.Entry.Revision;

    private long? Keep(long revision) => _waiters.Leave(Entry(revision, isFound: true), new CallContext(), holds: false, keeps: true)?.Entry.Revision;

    private static QueueEntry Entry(long revision, bool isFound = false) => new(s_key, 1, revision, revision, isFound ? new KeyValue() : null, null);

    private async Task StandAsync(params long[] revisions)
    {
        foreach (long revision in revisions)
        {
            await _waiters.EnterAsync(s_key, default);
            _waiters.Settle(s_key, revision);
        }
    }
}
