using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Usage;

/// <summary>
/// Computes usage from a pinned view of the index. It reads only the records whose size the index does not store, and
/// takes no lock that the applier needs.
/// </summary>
public static class UsageScan
{
    /// <summary>Scans the selected keys at the current revision. Thread-safe.</summary>
    /// <exception cref="EtcdException">
    /// Compacted: a snapshot that lacks a record of the view was installed during the scan.
    /// </exception>
    /// <exception cref="BackendCorruptedException">A record is damaged or missing.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public static UsageResponse Run(
        MvccStore store, IBackend backend, KeySelection keys, UsageRequest request, CancellationToken cancellation)
    {
        using var pinned = new PinnedView(store);
        try
        {
            return UsageAccumulator.Compute(request, usage =>
            {
                var visitor = new Visitor(pinned, new RecordReader(backend), usage, cancellation);
                foreach (KeySelection.Interval interval in keys.Intervals)
                    IndexReader.Visit(pinned.View.Root, interval.Range, ref visitor);
                return usage.Finish(pinned.Revision);
            });
        }
        catch (RecordMissingException missing)
        {
            throw store.Explain(missing, pinned.CompactRevision);
        }
    }

    private readonly struct Visitor(
        PinnedView pinned, RecordReader records, UsageAccumulator usage, CancellationToken cancellation) : IKeyVisitor
    {
        public bool Visit(KeyHistory item)
        {
            cancellation.ThrowIfCancellationRequested();
            KeyHistory.VersionList versions = item.Versions;
            int index = versions.LastAtOrBefore(pinned.Revision);
            long liveBytes = 0, historyBytes = 0, writes = 0;
            if (index >= 0 && versions[index] is { IsTombstone: false } current)
            {
                liveBytes = SizeOf(item, current);
                writes = current.Version;
                index--;
            }
            for (; pinned.Retains(versions, index); index--)
                historyBytes += SizeOf(item, versions[index]);
            usage.Add(item.Key, liveBytes, historyBytes, writes);
            return true;
        }

        private int SizeOf(KeyHistory item, KeyVersion version)
        {
            if (version.IsTombstone)
                return UsageAccumulator.SizeOfDeletion(item.Key.Length);
            if (version.Size > 0)
                return version.Size;
            cancellation.ThrowIfCancellationRequested();
            return records.SizeOf(version.Revision);
        }
    }
}
