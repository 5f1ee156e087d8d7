using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using Found = EtcdNet.StateMachine.Mvcc.RangeReader.Found;
using Result = EtcdNet.Protocol.Etcdserverpb.Compare.Types.CompareResult;
using Target = EtcdNet.Protocol.Etcdserverpb.Compare.Types.CompareTarget;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// Evaluates a transaction's comparisons on a view. It reads records only to compare values and leases.
/// </summary>
internal sealed class CompareEvaluator(RangeReader ranges)
{
    /// <summary>Returns true if every comparison holds for every key in its range.</summary>
    public bool HoldsAll(ReadOnlySpan<Compare> compares, ReadView view)
    {
        foreach (Compare compare in compares)
        {
            if (!Holds(compare, view))
                return false;
        }
        return true;
    }

    private bool Holds(Compare compare, ReadView view)
    {
        var keys = new Keys(this, compare, view.CurrentRevision);
        IndexReader.Visit(view.Root, KeyRange.Of(compare.Key.Memory, compare.RangeEnd.Memory), ref keys);
        // For a missing key, value comparisons fail and all other targets are treated as 0.
        return keys.AnyFound ? keys.AllHold : compare.Target != Target.Value && Matches(compare.Result, 0L.CompareTo(Wanted(compare)));
    }

    private int Order(Compare compare, in Found entry) => compare.Target switch
    {
        Target.Version => entry.Version.Version.CompareTo(Wanted(compare)),
        Target.Create => entry.Version.Create.CompareTo(Wanted(compare)),
        Target.Mod => entry.Version.Main.CompareTo(Wanted(compare)),
        Target.Lease => (entry.Version.HasLease ? ranges.Read(entry, withValue: false).Lease : 0).CompareTo(Wanted(compare)),
        Target.Value => ranges.Read(entry).Value.Span.SequenceCompareTo(compare.Value.Span),
        _ => 0,
    };

    /// <summary>
    /// Returns the number to compare with, or 0 if the request sets a different field than its target names.
    /// </summary>
    private static long Wanted(Compare compare) => compare.Target switch
    {
        Target.Version => compare.Version,
        Target.Create => compare.CreateRevision,
        Target.Mod => compare.ModRevision,
        Target.Lease => compare.Lease,
        _ => 0,
    };

    private static bool Matches(Result wanted, int order) => wanted switch
    {
        Result.Equal => order == 0,
        Result.NotEqual => order != 0,
        Result.Greater => order > 0,
        Result.Less => order < 0,
        _ => true,
    };

    /// <summary>Evaluates a comparison for each key and stops at the first failure.</summary>
    private struct Keys(CompareEvaluator evaluator, Compare compare, long revision) : IKeyVisitor
    {
        public bool AnyFound { get; private set; }

        public bool AllHold { get; private set; } = true;

        public bool Visit(KeyHistory item)
        {
            if (!item.TryGet(revision, out KeyVersion version) || version.IsTombstone)
                return true;
            AnyFound = true;
            return AllHold = Matches(compare.Result, evaluator.Order(compare, new Found(item, version)));
        }
    }
}
