using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Txn;

namespace EtcdNet.StateMachine.Tests;

/// <summary>
/// Tests that a response is built only for a waiting client and within the size limit, without affecting the state.
/// </summary>
public sealed class AnswerTests
{
    private const int ValueBytes = 50_000;

    private readonly Machine _machine = new();

    public AnswerTests()
    {
        for (int i = 0; i < 8; i++)
            _machine.Put($"k{i}", new string('v', ValueBytes));
        _machine.Store.ResponseBytesMax = 10 * ValueBytes;
    }

    [Fact]
    public void Nothing_is_read_for_nobody()
    {
        var witness = new Machine();
        for (int i = 0; i < 8; i++)
            witness.Put($"k{i}", new string('v', ValueBytes));
        int reads = _machine.Backend.Reads;
        foreach (InternalRaftRequest request in new InternalRaftRequest[]
        {
            new() { Txn = Op.Txn(then: [Op.Put("p"), .. Enumerable.Repeat(Op.Get("k", "l"), 100)]) },
            new() { Txn = Op.Txn(then: [Op.Nested(Op.Txn(then: [Op.Put("k0", prev: true), Op.Get("k", "l"), Op.Delete("k1", "k3", prev: true)]))]) },
            new() { Put = new PutRequest { Key = Machine.Bytes("k4"), PrevKv = true } },
            new() { DeleteRange = new DeleteRangeRequest { Key = Machine.Bytes("k5"), RangeEnd = Machine.Bytes("k7"), PrevKv = true } },
            new() { Range = new RangeRequest { Key = Machine.Bytes("k"), RangeEnd = Machine.Bytes("l") } },
        })
        {
            Assert.Null(_machine.Apply(request, isAwaited: false).Error);
            Assert.Null(witness.Apply(request).Error);
        }
        Assert.Equal(reads, _machine.Backend.Reads);
        Assert.Equal(witness.State.Hash(), _machine.State.Hash());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Whether_somebody_waits_changes_nothing_else(int seed)
    {
        var random = new Random(seed);
        (Machine one, Machine other) = (new Machine(), new Machine());
        one.Store.ResponseBytesMax = 2000;
        one.Grant(7);
        other.Grant(7);
        for (int i = 0; i < 2000; i++)
        {
            var request = new InternalRaftRequest { Txn = RandomTxn(random, depth: 0, one.Store.CurrentRevision) };
            if (random.Next(50) == 0)
                request = new InternalRaftRequest { Compaction = new CompactionRequest { Revision = random.NextInt64(one.Store.CurrentRevision + 2) } };
            EtcdException? error = one.Apply(request).Error;
            if (error?.Code == GrpcStatus.ResourceExhausted)
                error = null; // the request was applied anyway
            Assert.Equal(error?.Message, other.Apply(request, isAwaited: false).Error?.Message);
            Assert.Equal(one.Store.CurrentRevision, other.Store.CurrentRevision);
        }
        Assert.True(one.Store.CurrentRevision > 500);
        Assert.Equal(one.State.Hash(), other.State.Hash());
    }

    [Fact]
    public void What_is_too_large_is_refused_before_the_write()
    {
        Refused("it would take more than", () => CheckSize(_machine.State.Txns, Op.Txn(then: [Op.Put("p"), Op.Get("k", "l"), Op.Get("k", "l")])));
        Refused("it would take more than", () => CheckSize(_machine.State.Txns, Op.Txn(then: [.. Enumerable.Repeat(Op.Delete("k", "l", prev: true), 1), Op.Put("k0", new string('v', ValueBytes)), Op.Get("k0"), Op.Get("k0"), Op.Get("k0")])));
        Refused("it would take more than", () => _machine.State.Txns.Read(Op.Txn(then: [Op.Get("k", "l"), Op.Get("k", "l")])));
        _machine.Store.ResponseBytesMax = 7 * ValueBytes;
        Refused("sort by another field", () => _machine.Range("k", "l", with: range => range.SortTarget = RangeRequest.Types.SortTarget.Value));
        Assert.Equal(8, _machine.Range("k", "l").Kvs.Count);
    }

    [Fact]
    public void A_sort_by_value_needs_memory_only_for_its_limit()
    {
        _machine.Store.ResponseBytesMax = 3 * ValueBytes;
        RequestOp get = Op.Get("k", "l");
        (get.RequestRange.SortTarget, get.RequestRange.Limit) = (RangeRequest.Types.SortTarget.Value, 2);
        // Each of these values replaces one that was kept.
        for (int i = 0; i < 8; i++)
            _machine.Put($"k{i}", new string((char)('z' - i), ValueBytes));
        CheckSize(_machine.State.Txns, Op.Txn(then: [get]));
        Assert.Equal(["k7", "k6"], _machine.Store.Range(get.RequestRange).Kvs.Select(pair => pair.Key.ToStringUtf8()));
        Refused("it would take more than", () => CheckSize(_machine.State.Txns, Op.Txn(then: [get, Op.Put("p")])));
        get.RequestRange.Limit = 3;
        Refused("it would take more than", () => CheckSize(_machine.State.Txns, Op.Txn(then: [get])));
        Refused("set a lower limit", () => _machine.Store.Range(get.RequestRange));
    }

    [Fact]
    public void The_cost_of_a_transaction_is_counted_only_until_it_is_heavy()
    {
        RequestOp get = Op.Get("k", "l");
        (get.RequestRange.SortTarget, get.RequestRange.Limit) = (RangeRequest.Types.SortTarget.Value, 1);
        long one = ReadCosts.Of(get.RequestRange, _machine.Store.View);
        Assert.True(one > 8 * ValueBytes / LongWork.BytesPerItem);
        RequestOp nested = Op.Nested(Op.Txn(then: [.. Enumerable.Repeat(get, 64)]));
        long all = ReadCosts.Of(Op.Txn(then: [.. Enumerable.Repeat(nested, 64)]), _machine.Store.View);
        Assert.InRange(all, LongWork.MediumItemsMax + 1, LongWork.MediumItemsMax + one);
    }

    [Fact]
    public void What_was_deleted_or_is_only_counted_takes_no_room()
    {
        TxnRequest request = Op.Txn(then: [Op.Delete("k", "l"), .. Enumerable.Repeat(Op.Get("k", "l"), 100)]);
        CheckSize(_machine.State.Txns, request);
        Assert.Equal(8, _machine.Txn(request).Responses[0].ResponseDeleteRange.Deleted);
    }

    [Fact]
    public void A_write_whose_answer_grew_meanwhile_is_made_and_says_so()
    {
        TxnRequest request = Op.Txn(then: [Op.Put("p", "1"), Op.Get("k", "l")]);
        CheckSize(_machine.State.Txns, request);
        for (int i = 0; i < 8; i++)
            _machine.Put($"kk{i}", new string('v', ValueBytes));
        EtcdException error = _machine.Refused(new InternalRaftRequest { Txn = request });
        Assert.Equal(GrpcStatus.ResourceExhausted, error.Code);
        Assert.Contains($"applied at revision {_machine.Store.CurrentRevision}", error.Message, StringComparison.Ordinal);
        Assert.Equal("p=1", _machine.Show("p"));
        error = _machine.Refused(new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = Machine.Bytes("k"), RangeEnd = Machine.Bytes("l"), PrevKv = true } });
        Assert.Contains("was applied", error.Message, StringComparison.Ordinal);
        Assert.Equal("", _machine.Show("k", "l"));
    }

    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    public void The_estimate_is_never_too_small_and_seldom_too_large(int seed)
    {
        var random = new Random(seed);
        var machine = new Machine();
        machine.Grant(7);
        int refused = 0, answered = 0, needlessly = 0;
        for (int i = 0; i < 3000; i++)
        {
            TxnRequest request = RandomTxn(random, depth: 0, machine.Store.CurrentRevision);
            int limit = random.Next(300, 10_000);
            machine.Store.ResponseBytesMax = limit;
            bool fits = Record.Exception(() => CheckSize(machine.State.Txns, request)) is null;
            EtcdException? error = machine.Apply(new InternalRaftRequest { Txn = request }).Error;
            if (error is not null && error.Code != GrpcStatus.ResourceExhausted)
                continue;
            Assert.True(!fits || error is null, $"request {i} was not refused: {request}");
            _ = fits ? answered++ : refused++;
            needlessly += !fits && error is null ? 1 : 0;
        }
        // A range with a limit may be counted twice: for the existing keys and for the transaction's puts.
        Assert.True(refused > 50 && answered > 500 && needlessly < refused / 3, $"{refused} refused, {needlessly} of them needlessly, {answered} answered");
    }

    private static void CheckSize(TxnApplier txns, TxnRequest request) =>
        txns.CheckResponseSize(txns.EstimateResponseSize(request));

    private static void Refused(string why, Action request)
    {
        EtcdException error = Assert.Throws<EtcdException>(request);
        Assert.Equal(GrpcStatus.ResourceExhausted, error.Code);
        Assert.Contains(why, error.Message, StringComparison.Ordinal);
    }

    private static TxnRequest RandomTxn(Random random, int depth, long revision)
    {
        TxnRequest txn;
        do
        {
            txn = Op.Txn([Op.When(Key(), Compare.Types.CompareTarget.Version, ">", random.Next(3))], Branch(), Branch());
        }
        while (depth == 0 && Record.Exception(() => RequestChecks.Check(txn)) is not null);
        return txn;

        RequestOp[] Branch() => [.. Enumerable.Range(0, random.Next(6)).Select(_ => Next())];

        string Key() => $"{(char)('a' + random.Next(12))}";

        string End() => random.Next(4) switch { 0 => "", 1 => "\0", _ => Key() };

        RequestOp Next()
        {
            switch (random.Next(depth < 3 ? 8 : 7))
            {
                case 0 or 1:
                    return Op.Put(Key(), new string('v', random.Next(600)), lease: random.Next(4) == 0 ? 7 : 0, prev: random.Next(2) == 0);
                case 2:
                    return new RequestOp { RequestPut = new PutRequest { Key = Machine.Bytes(Key()), IgnoreValue = true, PrevKv = random.Next(2) == 0 } };
                case 3:
                    return Op.Delete(Key(), random.Next(5) == 0 ? End() : "", prev: random.Next(2) == 0);
                case 7:
                    return Op.Nested(RandomTxn(random, depth + 1, revision));
                default:
                    RequestOp get = Op.Get(Key(), End(), revision: random.Next(8) == 0 ? random.NextInt64(Math.Max(0, revision - 20), revision + 2) : 0);
                    get.RequestRange.Limit = random.Next(3);
                    get.RequestRange.KeysOnly = random.Next(4) == 0;
                    get.RequestRange.CountOnly = random.Next(8) == 0;
                    get.RequestRange.SortTarget = (RangeRequest.Types.SortTarget)random.Next(5);
                    get.RequestRange.SortOrder = (RangeRequest.Types.SortOrder)random.Next(3);
                    get.RequestRange.MinModRevision = random.Next(6) == 0 ? revision - 10 : 0;
                    return get;
            }
        }
    }
}
