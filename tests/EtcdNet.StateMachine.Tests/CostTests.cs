using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Tests.Auth;
using EtcdNet.StateMachine.Tests.Mvcc.Index;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Txn;

namespace EtcdNet.StateMachine.Tests;

/// <summary>Tests that the cost of a request or restart is at most proportional to its size.</summary>
public sealed class CostTests
{
    private const int Operations = 10_000;
    private const int RatioMax = 6;

    /// <summary>
    /// Layouts of a transaction with deletes and puts: flat, in equal parts, deeply nested, and alternating by level.
    /// </summary>
    public static TheoryData<string> Shapes => ["flat", "parts", "deep", "ladder"];

    [Theory]
    [MemberData(nameof(Shapes))]
    public void Checking_puts_and_deletions_together_costs_what_it_costs_apart(string shape)
    {
        (TxnRequest together, TxnRequest deletions, TxnRequest puts) = (Make(shape, [.. Deletions(), .. Puts()]), Make(shape, Deletions()), Make(shape, Puts()));
        double ratio = Effort.Ratio(
            () => RequestChecks.Check(together, int.MaxValue),
            () =>
            {
                RequestChecks.Check(deletions, int.MaxValue);
                RequestChecks.Check(puts, int.MaxValue);
            });
        Assert.True(ratio < RatioMax, $"together they take {ratio:f0} times as long");
    }

    [Theory]
    [InlineData("flat")]
    [InlineData("ladder")]
    public void Applying_puts_and_deletions_together_costs_what_it_costs_apart(string shape)
    {
        var machine = new Machine();
        for (int i = 0; i < Operations; i++)
            machine.Put($"put{i:d6}");
        (TxnRequest together, TxnRequest deletions, TxnRequest puts) = (Make(shape, [.. Deletions(), .. Puts()]), Make(shape, Deletions()), Make(shape, Puts()));
        double ratio = Effort.Ratio(
            () => machine.Txn(together),
            () =>
            {
                machine.Txn(deletions);
                machine.Txn(puts);
            });
        Assert.True(ratio < RatioMax, $"together they take {ratio:f0} times as long");
    }

    [Fact]
    public void Puts_on_a_lease_of_many_keys_are_judged_with_one_look_at_the_lease()
    {
        var world = new AuthMachine();
        world.Machine.Grant(7);
        var request = new InternalRaftRequest { Txn = Op.Txn(then: [.. Enumerable.Range(0, 4000).Select(i => Op.Put($"b{i}", lease: 7))]) };
        Assert.Null(world.As("root", request));
        // Root skips the permission checks, so it is the baseline.
        double ratio = Effort.Ratio(() => Assert.Null(world.As("bob", request)), () => Assert.Null(world.As("root", request)));
        Assert.True(ratio < RatioMax, $"judging takes {ratio:f0} times as long as the puts");
    }

    [Theory]
    [InlineData('a', false)]
    [InlineData('a', true)]
    [InlineData('\0', false)]
    public void Sorting_keys_that_are_beginnings_of_each_other(char letter, bool longestFirst)
    {
        // The baseline is a comparison sort, in which each comparison scans the common prefix of two keys.
        KeyHistory[] keys = [.. Enumerable.Range(1, 3000).Select(length => KeyIndexTests.New(new string(letter, length), 1))];
        if (longestFirst)
            Array.Reverse(keys);
        KeyHistory[] mine = [.. keys], theirs = [.. keys];
        double ratio = Effort.Ratio(
            () =>
            {
                keys.CopyTo(mine, 0);
                KeySort.Sort(mine);
            },
            () =>
            {
                keys.CopyTo(theirs, 0);
                Array.Sort(theirs, static (left, right) => left.Key.AsSpan().SequenceCompareTo(right.Key));
            });
        Assert.Equal(theirs, mine);
        Assert.True(ratio < 10, $"sorting takes {ratio:f0} times as long as by comparison");
    }

    private static RequestOp[] Deletions() => [.. Enumerable.Range(0, Operations).Select(i => Op.Delete($"absent{i:d6}"))];

    private static RequestOp[] Puts() =>
        [.. Enumerable.Range(0, Operations).Select(i => new RequestOp { RequestPut = new PutRequest { Key = Machine.Bytes($"put{i:d6}"), IgnoreValue = true } })];

    private static TxnRequest Make(string shape, RequestOp[] ops)
    {
        const int Depth = 100;
        TxnRequest txn = shape switch
        {
            "parts" => Op.Txn(then: [.. ops.Chunk(40).Select(part => Op.Nested(Op.Txn(then: part)))]),
            "ladder" => new TxnRequest(),
            _ => Op.Txn(then: ops),
        };
        if (shape == "deep")
        {
            for (int depth = 0; depth < Depth; depth++)
                txn = Op.Txn(then: [Op.Nested(txn), Op.Delete($"level{depth}")]);
        }
        if (shape == "ladder")
        {
            foreach (RequestOp[] step in ops.Chunk(ops.Length / Depth))
                txn = Op.Txn(then: [Op.Nested(txn), .. step]);
        }
        return txn;
    }
}
