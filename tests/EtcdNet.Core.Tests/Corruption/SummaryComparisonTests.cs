using EtcdNet.Core.Corruption;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Records;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Corruption;

/// <summary>Tests the rule by which member 1 finds that it has diverged.</summary>
public sealed class SummaryComparisonTests(ITestOutputHelper output)
{
    /// <summary>
    /// Each word is one member's summary: a digit for its revision, and a letter for its checksum or ? if that is
    /// unknown. A dash is a member that does not respond.
    /// </summary>
    [Theory]
    [InlineData("1a 1a 1a", "123", "", false)]
    [InlineData("1a 2a 2a", "123", "", true)]
    [InlineData("1a 1b 1b", "123", "", true)]
    [InlineData("1? 2? 2a", "123", "", true)]
    [InlineData("1? 1b 1b", "123", "", false)]
    [InlineData("1a 1b 1?", "123", "", false)]
    [InlineData("1a 1a 2a", "123", "", false)]
    [InlineData("1a 2a 3a", "123", "", false)]
    [InlineData("1a 2a 2b", "123", "", false)]
    [InlineData("1a 2a -", "123", "", false)]
    [InlineData("1a 2a", "12", "", false)]
    [InlineData("1a 2a", "2", "", true)]
    [InlineData("1a 2a 2a", "12", "", false)]
    [InlineData("1a 2a 2a -", "1234", "", false)]
    [InlineData("1a 2? 2a 2b -", "12345", "", false)]
    [InlineData("1a 1a 2a 2a 2a", "12345", "", true)]
    [InlineData("1a 2a 2a - -", "123", "145", false)]
    [InlineData("1a 2a 2a 2a 2a", "123", "145", true)]
    public void Only_voters_that_agree_with_each_other_form_a_majority(
        string members, string voters, string outgoing, bool hasDiverged)
    {
        var all = members.Split(' ').Index().Where(static one => one.Item != "-")
            .ToDictionary(static one => (ulong)one.Index + 1, static one => new[] { Summary(7, one.Item) });
        all.Remove(1, out StateSummary[]? own);
        var configuration = new ConfState { Voters = Ids(voters), VotersOutgoing = Ids(outgoing) };
        Assert.Equal(hasDiverged, new SummaryComparison(own!, all).FindOpposingMajority(1, configuration) is not null);
    }

    [Fact]
    public void The_newest_index_with_a_majority_decides()
    {
        var configuration = new ConfState { Voters = Ids("123") };
        StateSummary[] own = [Summary(9, "3a"), Summary(8, "2a"), Summary(4, "1a")];
        var others = new Dictionary<ulong, StateSummary[]> { [2] = [Summary(4, "1b")], [3] = [Summary(4, "1b")] };
        SummaryPair[]? majority = new SummaryComparison(own, others).FindOpposingMajority(1, configuration);
        Assert.Equal("checksum of the keys and values 61 here and 62 there", majority![0].Describe());

        others[3] = [Summary(8, "2a"), Summary(4, "1b")];
        Assert.Null(new SummaryComparison(own, others).FindOpposingMajority(1, configuration));
    }

    [Fact]
    public void Members_that_are_apart_share_a_recent_index()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 2);
        for (int round = 0; round < 200; round++)
        {
            Advance(1 + random.Next(1 << random.Next(12)));
            StateSummary[] behind = machine.Summarize();
            int distance = random.Next(1 << random.Next(12));
            Advance(distance);
            ulong shared = behind.Intersect(machine.Summarize()).FirstOrDefault().Index;
            Assert.InRange(behind[0].Index - shared, 0ul, 4 * (ulong)distance);
        }

        void Advance(int entries)
        {
            for (int i = 0; i < entries; i++)
                machine.ApplyEmpty(machine.ConsistentIndex + 1, 1);
        }
    }

    /// <summary>etcd before 3.5.16 removes the tombstones at the compact revision.</summary>
    [Fact]
    public void A_state_from_an_older_etcd_has_the_same_summary()
    {
        var backend = new MemoryBackend();
        var machine = new StateMachine.StateMachine(backend, minLeaseTtl: 2);
        ByteString a = ByteString.CopyFromUtf8("a"), b = ByteString.CopyFromUtf8("b");
        machine.Apply(1, 1, new InternalRaftRequest { Put = new PutRequest { Key = a } });
        machine.Apply(2, 1, new InternalRaftRequest { Put = new PutRequest { Key = b } });
        machine.Apply(3, 1, new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = b } });
        machine.Apply(4, 1, new InternalRaftRequest { Compaction = new CompactionRequest { Revision = 4 } });
        Assert.Null(machine.Summarize()[0].Checksum);
        machine.Compactor.Step(100);

        var records = new MemoryBackend();
        backend.Scan((revision, info, bytes) => _ = info.Tombstone ? default : records.Put(revision, false, bytes));
        var imported = new StateMachine.StateMachine(records, minLeaseTtl: 2);
        imported.Import(machine.Capture(), records);
        Assert.NotEqual(machine.Capture().RecordCount, imported.Capture().RecordCount);
        Assert.NotNull(imported.Summarize()[0].Checksum);
        Assert.Equal(machine.Summarize()[0], imported.Summarize()[0]);
    }

    private static ulong[] Ids(string digits) => [.. digits.Select(static digit => (ulong)(digit - '0'))];

    private static StateSummary Summary(ulong index, string word) =>
        new(index, word[0] - '0', 0, 0, 0, 1, false, word[1] == '?' ? null : word[1]);
}
