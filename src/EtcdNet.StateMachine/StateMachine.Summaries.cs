using System.Numerics;

namespace EtcdNet.StateMachine;

/// <summary>Keeps summaries of recent states, for comparison with other members.</summary>
public sealed partial class StateMachine
{
    /// <summary>The most summaries that a member keeps.</summary>
    public const int SummariesMax = 64;

    // Slot n holds the latest index that ends in exactly n zero bits. Members that are d entries apart therefore share
    // an index that is only a small multiple of d entries old, at any write rate and without agreeing on it first.
    private readonly StateSummary[] _summaries = new StateSummary[SummariesMax];

    /// <summary>
    /// Returns the summaries of the current state and of some earlier ones, newest first. Call it on the applier
    /// thread, outside a batch.
    /// </summary>
    public StateSummary[] Summarize()
    {
        // The state may have been loaded instead of applied, or a compaction may have finished since the last entry.
        if (_index > 0)
            KeepSummary();
        return [.. _summaries.Where(static one => one.Index > 0).OrderByDescending(static one => one.Index)];
    }

    private void KeepSummary()
    {
        long compacted = Math.Max(0, Store.WorkingCompactRevision);
        bool isPruned = !Store.IsPruning && Math.Max(0, Store.PrunedTo) == compacted;
        _summaries[BitOperations.TrailingZeroCount(_index)] = new StateSummary(
            _index, Store.WorkingRevision, compacted, Store.Index.LiveKeys, Leases.Totals.Leases, Auth.View.Revision,
            Auth.View.Enabled, isPruned ? Store.PutCrcSum : null);
    }
}
