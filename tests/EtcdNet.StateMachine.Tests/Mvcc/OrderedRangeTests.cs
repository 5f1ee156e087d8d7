using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Tests.Support;
using SortOrder = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortOrder;
using SortTarget = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortTarget;

namespace EtcdNet.StateMachine.Tests.Mvcc;

public sealed class OrderedRangeTests
{
    [Theory]
    [InlineData(SortTarget.Key, 0)]
    [InlineData(SortTarget.Version, 0)]
    [InlineData(SortTarget.Mod, 2049)]
    public void A_sorted_and_filtered_range_of_several_batches_keeps_ties_in_key_order(SortTarget target, int limit)
    {
        (var machine, var random) = (new Machine(), new Random(1));
        for (int i = 0; i < 10_000; i++)
            machine.Put($"{random.Next(5000)}");
        IEnumerable<KeyValue> all = machine.Range("\0", "\0").Kvs.Where(static pair => pair.ModRevision >= 2000);
        IEnumerable<KeyValue> expected = target == SortTarget.Key
            ? all.Reverse()
            : all.OrderByDescending(pair => target == SortTarget.Mod ? pair.ModRevision : pair.Version);

        RangeResponse found = machine.Range("\0", "\0", with: request =>
            (request.SortTarget, request.SortOrder, request.Limit, request.MinModRevision) =
            (target, SortOrder.Descend, limit, 2000));

        Assert.Equal(expected.Take(limit > 0 ? limit : int.MaxValue), found.Kvs);
        Assert.Equal((machine.Store.LiveKeys, limit > 0), (found.Count, found.More));
    }
}
