using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests matching applied entries to the proposals that wait for them.</summary>
public sealed class PendingProposalsTests
{
    [Fact]
    public void An_entry_with_the_same_id_and_other_bytes_is_somebody_elses()
    {
        var pending = new PendingProposals();
        byte[] mine = Request(7, "mine");
        byte[] foreign = Request(7, "foreign");
        pending.Add(7, null, mine, deadline: 100);

        Assert.Null(pending.Remove(7, foreign));
        Assert.True(pending.Contains(7));
        Assert.Null(pending.Remove(8, mine));
        Assert.NotNull(pending.Remove(7, mine.ToArray()));
        Assert.Null(pending.Remove(7, mine));
    }

    [Fact]
    public async Task Reading_the_result_too_early_does_not_end_the_wait()
    {
        var pending = new PendingProposals();
        PendingProposal waiting = pending.Add(7, null, Request(7, "a"), deadline: 100);
        ValueTask<IMessage> outcome = waiting.Task;
        Assert.Throws<InvalidOperationException>(() => waiting.GetResult(0));
        pending.Remove(7)!.Complete(new PutResponse());
        Assert.IsType<PutResponse>(await outcome);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void The_bytes_under_way_are_those_of_what_may_still_be_applied_whether_somebody_waits_or_not(int seed)
    {
        var random = new Random(seed);
        var pending = new PendingProposals();
        var underWay = new Dictionary<ulong, byte[]>();
        int appliedForNobody = 0;
        for (ulong id = 1; id <= 3000; id++)
        {
            byte[] entry = new byte[random.Next(1, 1000)];
            pending.Add(id, null, entry, deadline: (long)id + random.Next(50)).Task.Preserve();
            underWay.Add(id, entry);
            ulong other = underWay.Keys.ElementAt(random.Next(underWay.Count));
            switch (random.Next(8))
            {
                case 0 or 1:
                    pending.GiveUp(other);
                    break;
                case 2:
                    pending.Expire((long)id, static _ => new TimeoutException());
                    break;
                case 3:
                    pending.Remove(other); // rejected by Raft
                    underWay.Remove(other);
                    break;
                case 4 when random.Next(20) == 0:
                    pending.FailUpTo(other, new TimeoutException());
                    foreach (ulong lost in underWay.Keys.Where(key => key <= other).ToArray())
                        underWay.Remove(lost);
                    break;
                default:
                    bool isAwaited = pending.Contains(other);
                    Assert.Equal(isAwaited, pending.Remove(other, underWay[other]) is not null);
                    underWay.Remove(other);
                    appliedForNobody += isAwaited ? 0 : 1;
                    break;
            }

            Assert.Equal(underWay.Values.Sum(static bytes => (long)bytes.Length), pending.Bytes);
        }
        Assert.True(appliedForNobody > 100, "too little was given up to prove anything");
        pending.Close(new TimeoutException());
        Assert.Equal(0, pending.Bytes);
    }

    [Fact]
    public void What_was_given_up_counts_as_lost_when_all_that_the_log_held_at_the_time_limit_is_applied()
    {
        var pending = new PendingProposals();
        pending.Add(1, null, new byte[10], deadline: 5);
        pending.Add(2, null, new byte[7], deadline: 1000);
        pending.Expire(now: 5, static _ => new TimeoutException());
        Look(now: 5, lastIndex: 20, applied: 20, expected: 17);
        Look(now: 104, lastIndex: 20, applied: 20, expected: 17);
        // The disk is stalled, and the entry may be among the unapplied ones.
        Look(now: 105, lastIndex: 30, applied: 20, expected: 17);
        Look(now: 900, lastIndex: 40, applied: 29, expected: 17);
        Look(now: 901, lastIndex: 40, applied: 30, expected: 7);

        // A new leader has truncated the entries that were being waited for.
        pending.GiveUp(2);
        Look(now: 1000, lastIndex: 40, applied: 30, expected: 7);
        Look(now: 1100, lastIndex: 40, applied: 30, expected: 7);
        Look(now: 1101, lastIndex: 31, applied: 31, expected: 0);

        void Look(long now, ulong lastIndex, ulong applied, long expected)
        {
            pending.ForgetLost(now, timeLimit: 100, lastIndex, applied);
            Assert.Equal(expected, pending.Bytes);
        }
    }

    private static byte[] Request(ulong id, string key) => new InternalRaftRequest
    {
        Header = new RequestHeader { ID = id }, Put = new PutRequest { Key = ByteString.CopyFromUtf8(key) },
    }.ToByteArray();
}
