using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using Result = EtcdNet.Protocol.Etcdserverpb.Compare.Types.CompareResult;
using Target = EtcdNet.Protocol.Etcdserverpb.Compare.Types.CompareTarget;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// Evaluates a transaction's comparisons on a view. It reads records only to compare values.
/// </summary>
internal sealed class CompareEvaluator(RecordReader records)
{
    /// <summary>Returns true if every comparison holds for every key in its range.</summary>
    public bool HoldsAll(ReadOnlySpan<Compare> compares, ReadView view)
    {
        foreach (Compare compare in compares)
        {
            if (!(compare.Target == Target.Value ? HoldsForValues(compare, view) : Holds(compare, view)))
                return false;
        }
        return true;
    }

    // Reading a record can wait for the disk, so it must not happen during a scan, which holds an epoch of the index.
    private bool HoldsForValues(Compare compare, ReadView view)
    {
        if (compare.RangeEnd.IsEmpty)
        {
            return view.Index.TryGetLive(compare.Key.Span, view.CurrentRevision, out KeyVersion version)
                && records.VisitValue(compare.Key.Span, version, HoldsFor);
        }
        var range = new RangeRequest { Key = compare.Key, RangeEnd = compare.RangeEnd };
        var keys = new RangeCursor(view.Index, range, view.CurrentRevision);
        var scan = new ValueScan(records, keys.Batch, (_, value) => HoldsFor(value));
        while (keys.MoveNext())
        {
            if (!scan.Run())
                return false;
        }
        return keys.Count > 0;

        bool HoldsFor(ReadOnlySpan<byte> value) => Matches(compare.Result, value.SequenceCompareTo(compare.Value.Span));
    }

    private static bool Holds(Compare compare, ReadView view)
    {
        bool isAnyFound = false;
        KeyRange range = KeyRange.Of(compare.Key.Memory, compare.RangeEnd.Memory);
        foreach (KeyHistory item in view.Index.Keys(range, view.CurrentRevision))
        {
            if (!item.TryGetLive(view.CurrentRevision, out KeyVersion version))
                continue;
            if (!Matches(compare.Result, Order(compare, version)))
                return false;
            isAnyFound = true;
        }
        // For a missing key, all targets other than the value are treated as 0.
        return isAnyFound || Matches(compare.Result, 0L.CompareTo(Wanted(compare)));
    }

    private static int Order(Compare compare, in KeyVersion version) => compare.Target switch
    {
        Target.Version => version.Version.CompareTo(Wanted(compare)),
        Target.Create => version.Create.CompareTo(Wanted(compare)),
        Target.Mod => version.Main.CompareTo(Wanted(compare)),
        Target.Lease => version.Lease.CompareTo(Wanted(compare)),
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
}
