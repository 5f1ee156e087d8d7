using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Usage;

/// <summary>Computes usage from a pinned view of the index. It reads no record and takes no lock.</summary>
public static class UsageScan
{
    /// <summary>Scans the selected keys at the current revision. Thread-safe.</summary>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public static UsageResponse Run(
        MvccStore store, KeySelection keys, UsageRequest request, CancellationToken cancellation)
    {
        using var pinned = new PinnedView(store);
        return Run(pinned, keys, request, cancellation);
    }

    internal static UsageResponse Run(
        PinnedView pinned, KeySelection keys, UsageRequest request, CancellationToken cancellation)
    {
        return UsageAccumulator.Compute(request, usage =>
        {
            foreach (KeySelection.Interval interval in keys.Intervals)
            {
                foreach (KeyHistory item in pinned.View.Index.Keys(interval.Range))
                {
                    cancellation.ThrowIfCancellationRequested();
                    if (!item.TryGetOnly(out KeyVersion only))
                        AddVersions(pinned, item, usage);
                    else if (only.Main <= pinned.Revision)
                        usage.Add(item.KeyToArray(), only.Size, historyBytes: 0, only.Version);
                }
            }
            return usage.Finish(pinned.Revision);
        });
    }

    private static void AddVersions(PinnedView pinned, in KeyHistory item, UsageAccumulator usage)
    {
        long bytes = 0, liveBytes = 0, writes = 0;
        VersionCursor versions = item.From(item.RetainedFrom(pinned.CompactRevision));
        while (versions.TryRead(out KeyVersion version) && version.Main <= pinned.Revision)
        {
            bytes += pinned.Shows(version) ? version.Size : 0;
            (liveBytes, writes) = (version.IsTombstone ? 0 : version.Size, version.Version);
        }
        usage.Add(item.KeyToArray(), liveBytes, bytes - liveBytes, writes);
    }
}
