using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Raft;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests which messages are dropped because a later message supersedes them.</summary>
public sealed class MessageCoalescerTests
{
    private static readonly byte[] s_read = [1];
    private static readonly byte[] s_laterRead = [2];

    [Fact]
    public void A_heartbeat_confirms_the_reads_of_those_before_it()
    {
        AssertSent([1], Heartbeat(s_read), Heartbeat(s_laterRead));
        AssertSent([0, 1], Heartbeat(s_read), Heartbeat(default));
        AssertSent([0, 1], Heartbeat(s_read, to: 3), Heartbeat(s_laterRead, to: 2));
        AssertSent([0, 1], Heartbeat(s_read, term: 4), Heartbeat(s_laterRead));
    }

    [Fact]
    public void A_commit_index_goes_with_the_entries_that_follow()
    {
        AssertSent([1], Append(index: 7, commit: 7), Append(index: 7, commit: 7, entries: 2));
        AssertSent([1], Append(index: 7, commit: 6), Append(index: 7, commit: 7));
        // In these pairs the second message does not supersede the first.
        AssertSent([0, 1], Append(index: 7, commit: 7), Append(index: 8, commit: 7, entries: 1));
        AssertSent([0, 1], Append(index: 7, commit: 7), Append(index: 7, commit: 6, entries: 1));
        AssertSent([0, 1], Append(index: 7, commit: 7, entries: 1), Append(index: 7, commit: 7, entries: 1));
    }

    [Fact]
    public void What_is_written_up_to_an_index_is_written_up_to_those_before_it()
    {
        AssertSent([2], Written(7), Written(8), Written(9));
        AssertSent([0, 1], Written(9), Written(8));
        AssertSent([0, 1], Written(7, isRefused: true), Written(8));
        AssertSent([0, 1], Written(7), Written(8, isRefused: true));
    }

    [Fact]
    public void Anything_else_is_sent()
    {
        foreach (MessageType type in Enum.GetValues<MessageType>().Except([MessageType.Heartbeat, MessageType.App, MessageType.AppResp]))
            AssertSent([0, 1], new Message { Type = type, To = 2, Term = 5 }, new Message { Type = type, To = 2, Term = 5 });
    }

    private static void AssertSent(int[] expected, params Message[] messages) =>
        Assert.Equal(expected, Enumerable.Range(0, messages.Length).Where(index => !MessageCoalescer.IsSuperseded(messages, index)));

    private static Message Heartbeat(ReadOnlyMemory<byte> read, ulong to = 2, ulong term = 5) => new() { Type = MessageType.Heartbeat, To = to, Term = term, Commit = 3, Context = read };

    private static Message Append(ulong index, ulong commit, int entries = 0) => new()
    {
        Type = MessageType.App, To = 2, Term = 5, LogTerm = 5, Index = index, Commit = commit,
        Entries = [.. Enumerable.Range(1, entries).Select(i => new Entry(EntryType.Normal, 5, index + (ulong)i, default))],
    };

    private static Message Written(ulong index, bool isRefused = false) => new() { Type = MessageType.AppResp, To = 2, Term = 5, Index = index, Reject = isRefused };
}
