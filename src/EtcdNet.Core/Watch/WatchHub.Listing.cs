using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdnetpb;
using Google.Protobuf;

namespace EtcdNet.Core.Watch;

// Lists the watches of a stream for diagnostics.
public sealed partial class WatchHub
{
    /// <summary>
    /// Implements <see cref="IWatchList.List"/>. Event delivery needs the hub's lock, so this method holds it only to
    /// copy a few references, and does not take it to count.
    /// </summary>
    internal int ListWatches(WatchStream stream, ICollection<WatchedRange> ranges, int countMax, int keyBytesMax)
    {
        // The count is the difference of two fields. Without the lock it can be slightly wrong during a change.
        int count = Math.Max(0, stream.Watchers.Count);
        if (count == 0 || countMax == 0)
            return count;
        var first = new List<HubWatcher>(countMax);
        lock (_gate)
        {
            count = stream.Watchers.Count;
            foreach (HubWatcher watcher in stream.Watchers.Values)
            {
                first.Add(watcher);
                if (first.Count == countMax)
                    break;
            }
        }
        foreach (HubWatcher watcher in first)
        {
            ReadOnlySpan<byte> key = watcher.Range.Key.Span, end = watcher.Range.RangeEnd.Span;
            ranges.Add(new WatchedRange
            {
                Key = ByteString.CopyFrom(key[..Math.Min(key.Length, keyBytesMax)]),
                RangeEnd = ByteString.CopyFrom(end[..Math.Min(end.Length, keyBytesMax)]),
                IsTruncated = key.Length > keyBytesMax || end.Length > keyBytesMax,
            });
        }
        return count;
    }

    /// <summary>Returns whether a stream has a watcher.</summary>
    internal bool HasWatchers(WatchStream stream)
    {
        lock (_gate)
            return stream.Watchers.Count > 0;
    }

    /// <summary>Returns the latest matched revision, and the watchers whose events up to it were all queued.</summary>
    internal (long Revision, List<HubWatcher> Watchers) ListUpToDate(WatchStream stream)
    {
        lock (_gate)
        {
            DeliverUnderLock();
            return (_revision, [.. stream.Watchers.Values.Where(IsUpToDateUnderLock)]);
        }
    }
}
