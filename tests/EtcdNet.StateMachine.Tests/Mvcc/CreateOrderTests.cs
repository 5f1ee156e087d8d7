using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Txn;
using SortOrder = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortOrder;
using SortTarget = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortTarget;

namespace EtcdNet.StateMachine.Tests.Mvcc;

/// <summary>Compares the search for a range's oldest or newest key with a sort, which a limit of two needs.</summary>
public sealed class CreateOrderTests
{
    private readonly Machine _machine = new();

    [Theory]
    [InlineData(1, 20, 0)]
    [InlineData(2, 600, 200)]
    [InlineData(3, 2000, 100)]
    public void The_search_agrees_with_a_sort_while_keys_change(int seed, int keys, int padding)
    {
        var random = new Random(seed);
        for (int i = 0; i < keys; i++)
            _machine.Put(Key(seed == 3 ? i : random.Next(keys)));
        for (int round = 0; round < 300; round++)
        {
            // The reads of a batch see pages that are still changing.
            _machine.State.BeginBatch();
            for (int i = 0; i < 3; i++)
            {
                RangeRequest inside = Request();
                RequestOp[] reads = [new() { RequestRange = inside }, new() { RequestRange = Sorted(inside) }];
                TxnResponse answer = _machine.Txn(Op.Txn(then: [.. Changes(), .. reads]));
                AssertAgree(answer.Responses[^2].ResponseRange, answer.Responses[^1].ResponseRange);
            }
            _machine.State.EndBatch();
            RangeRequest request = Request();
            long now = _machine.Store.CurrentRevision;
            request.Revision = Math.Max(_machine.Store.CompactRevision, now - (random.Next(2) * random.Next(100)));
            RangeResponse found = _machine.Store.Range(request);
            AssertAgree(found, _machine.Store.Range(Sorted(request)));
            int bytes = found.Kvs.Sum(static pair => pair.CalculateSize());
            Assert.InRange(RangeSizes.OfSmall(request, _machine.Store.View) ?? bytes, bytes, int.MaxValue);
            if (round % 70 == 69)
                Assert.Null(_machine.Compact(now - 20));
        }

        string Key(int number) => $"{number:d4}{new string('x', padding)}";

        RequestOp[] Changes() => random.Next(keys) is var number && random.Next(3) == 0
            ? [Op.Delete(Key(number), Key(number + (random.Next(20) == 0 ? keys / 20 : 1)))]
            : [.. Enumerable.Range(0, random.Next(1, 4)).Select(i => Op.Put(Key((number + (7 * i)) % keys)))];

        RangeRequest Request() => new()
        {
            Key = Machine.Bytes(Key(random.Next(2) * random.Next(keys))),
            RangeEnd = Machine.Bytes(random.Next(2) == 0 ? "\0" : Key(random.Next(keys))),
            SortTarget = SortTarget.Create,
            SortOrder = (SortOrder)random.Next(3),
            Limit = 1,
            MinCreateRevision = Filter(),
            MaxCreateRevision = Filter(),
        };

        long Filter() => random.Next(3) == 0 ? random.NextInt64(-5, _machine.Store.CurrentRevision + 5) : 0;
    }

    [Fact]
    public void Joining_a_long_queue_in_a_batch_lets_its_pages_be_cached_and_shows_readers_nothing()
    {
        RequestOp oldest = Op.Get("q/", "q0");
        (oldest.RequestRange.SortTarget, oldest.RequestRange.Limit) = (SortTarget.Create, 1);
        _machine.Put("q/holder");
        _machine.State.BeginBatch();
        _machine.Delete("q/holder");
        for (int i = 0; i < 2000; i++)
            _machine.Put($"q/{i:d4}");

        TxnResponse joined = _machine.Txn(Op.Txn(then: [Op.Put("q/last"), oldest]));

        Assert.Equal("q/0000", joined.Responses[1].ResponseRange.Kvs[0].Key.ToStringUtf8());
        Assert.Equal(2001, _machine.Store.Index.Published.Keys.Live);
        RangeResponse seen = _machine.Store.Range(oldest.RequestRange);
        Assert.Equal(("q/holder", 1, false), (seen.Kvs[0].Key.ToStringUtf8(), seen.Count, seen.More));
    }

    [Fact]
    public void An_estimate_counts_the_key_that_a_deletion_makes_the_oldest()
    {
        _machine.Put("q/1");
        _machine.Put("q/2", new string('v', 100_000));
        RequestOp first = Op.Get("q/", "q0");
        (first.RequestRange.SortTarget, first.RequestRange.Limit) = (SortTarget.Create, 1);

        Assert.InRange(_machine.State.Txns.EstimateResponseSize(Op.Txn(then: [Op.Put("q/3"), first])), 1, 1000);
        Assert.InRange(
            _machine.State.Txns.EstimateResponseSize(Op.Txn(then: [Op.Delete("q/1"), first])), 100_000, 101_000);
    }

    [Theory]
    [InlineData(SortTarget.Create)]
    [InlineData(SortTarget.Key)]
    public void A_response_is_not_small_if_a_deletion_can_move_a_large_value_into_its_limit(SortTarget order)
    {
        _machine.Put("q/1");
        _machine.Put("q/2", new string('v', 100_000));
        RequestOp first = Op.Get("q/", "q0");
        (first.RequestRange.SortTarget, first.RequestRange.Limit) = (order, 1);

        Assert.NotNull(TxnSizes.Of(Op.Txn(then: [first, Op.Delete("q/1")]), _machine.Store.View).SmallBytes);
        Assert.Null(TxnSizes.Of(Op.Txn(then: [Op.Delete("q/1"), first]), _machine.Store.View).SmallBytes);
    }

    private static RangeRequest Sorted(RangeRequest request) => new(request) { Limit = 2 };

    private static void AssertAgree(RangeResponse found, RangeResponse sorted)
    {
        Assert.Equal(sorted.Kvs.Take(1), found.Kvs);
        Assert.Equal((sorted.Count, sorted.Kvs.Count > 1), (found.Count, found.More));
    }
}
