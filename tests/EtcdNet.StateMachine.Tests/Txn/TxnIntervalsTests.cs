using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Txn;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Tests.Txn;

/// <summary>Compares conflict detection in transactions with a naive key-by-key implementation.</summary>
public sealed class TxnIntervalsTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Transactions_clash_by_the_rule(int seed)
    {
        var random = new Random(seed);
        int clashes = 0, others = 0;
        for (int i = 0; i < 4000; i++)
        {
            TxnRequest txn = Txn(random, depth: 0);
            bool expected = Clashes(txn.Success) || Clashes(txn.Failure);
            bool actual = Record.Exception(() => RequestChecks.Check(txn, int.MaxValue)) is EtcdException;
            Assert.True(expected == actual, $"clash: {expected}, found: {actual}, {txn}");
            _ = expected ? clashes++ : others++;
        }
        Assert.True(clashes > 400 && others > 400, $"{clashes} clash, {others} do not");
    }

    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    public void A_set_of_ranges_has_the_keys_that_were_added(int seed)
    {
        var random = new Random(seed);
        for (int round = 0; round < 2000; round++)
        {
            var set = new KeyRangeSet();
            var added = new List<KeyRange>();
            for (int i = random.Next(12); i > 0; i--)
            {
                added.Add(KeyRange.Of(Key(random).Memory, random.Next(8) switch { 0 => new byte[] { 0 }, < 4 => default, _ => Key(random).Memory }));
                set.Add(added[^1]);
            }
            for (char letter = 'a'; letter < 'q'; letter++)
            {
                foreach (string key in new[] { $"{letter}", $"{letter}\0", $"{letter}x" })
                    Assert.Equal(added.Exists(range => range.Contains(Machine.Bytes(key).Span)), set.Contains(Machine.Bytes(key).Memory));
            }
        }
    }

    /// <summary>Hundreds of levels of nested transactions are handled.</summary>
    [Fact]
    public void Deep_transactions()
    {
        TxnRequest inner = Op.Txn(then: [Op.Put("a")]);
        for (int depth = 0; depth < 500; depth++)
            inner = Op.Txn(then: [Op.Nested(inner)], otherwise: [Op.Put("a")]);
        RequestChecks.Check(inner, int.MaxValue);
        Assert.Throws<EtcdException>(() => RequestChecks.Check(Op.Txn(then: [Op.Put("a"), Op.Nested(inner)]), int.MaxValue));
        var machine = new Machine();
        machine.Txn(inner);
        Assert.Equal("a=", machine.Show("a"));
    }

    private static ByteString Key(Random random) => Machine.Bytes($"{(char)('a' + random.Next(16))}");

    private static TxnRequest Txn(Random random, int depth)
    {
        return Op.Txn(then: Branch(), otherwise: Branch());

        RequestOp[] Branch() => [.. Enumerable.Range(0, random.Next(4)).Select(_ => random.Next(depth < 4 ? 5 : 3) switch
        {
            0 => Op.Delete(Key(random).ToStringUtf8(), random.Next(4) switch { 0 => Key(random).ToStringUtf8(), 1 => "\0", _ => "" }),
            1 or 2 => Op.Put(Key(random).ToStringUtf8()),
            _ => Op.Nested(Txn(random, depth + 1)),
        })];
    }

    private static bool Clashes(IReadOnlyCollection<RequestOp> branch)
    {
        bool clash = false;
        Writes(branch, ref clash);
        return clash;
    }

    private static (HashSet<ByteString> Puts, List<DeleteRangeRequest> Deletes) Writes(IReadOnlyCollection<RequestOp> branch, ref bool clash)
    {
        var puts = new HashSet<ByteString>();
        List<DeleteRangeRequest> deletes = [.. branch.Where(static op => op.RequestDeleteRange is not null).Select(static op => op.RequestDeleteRange)];
        foreach (RequestOp op in branch.Where(static op => op.RequestTxn is not null))
        {
            var (success, failure) = (Writes(op.RequestTxn.Success, ref clash), Writes(op.RequestTxn.Failure, ref clash));
            // Only one of the two branches runs.
            foreach (ByteString key in success.Puts.Union(failure.Puts))
                clash |= !puts.Add(key) || deletes.Exists(delete => Covers(delete, key));
            deletes.AddRange([.. success.Deletes, .. failure.Deletes]);
        }
        foreach (RequestOp op in branch.Where(static op => op.RequestPut is not null))
            clash |= !puts.Add(op.RequestPut.Key) || deletes.Exists(delete => Covers(delete, op.RequestPut.Key));
        return (puts, deletes);
    }

    // As in etcd, an open-ended delete conflicts with no key.
    private static bool Covers(DeleteRangeRequest delete, ByteString key) =>
        delete.RangeEnd.Span is not [0] && KeyRange.Of(delete.Key.Memory, delete.RangeEnd.Memory).Contains(key.Span);
}
