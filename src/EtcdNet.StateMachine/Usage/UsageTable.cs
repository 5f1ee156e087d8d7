using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Usage;

/// <summary>
/// Computes usage from changes in revision order, as snapshot files and watches provide them. It keeps every key in
/// memory, but no values.
/// </summary>
/// <param name="request">The prefix, depth and list length.</param>
/// <param name="compactRevision">The compact revision of the source, or 0.</param>
public sealed class UsageTable(UsageRequest request, long compactRevision)
{
    private readonly Dictionary<ByteString, Entry> _entries = [];

    /// <summary>Changes at or before this revision do not count as history.</summary>
    public long CompactRevision => compactRevision;

    /// <summary>Returns the revision of the last change that was added for a key, or 0.</summary>
    public long LastRevisionOf(ByteString key) => _entries.TryGetValue(key, out Entry? entry) ? entry.Revision : 0;

    /// <summary>Adds the next change of a key. Keys without the requested prefix are ignored.</summary>
    public void Add(KeyValue pair, long revision, bool isDeletion)
    {
        if (pair.Key.IsEmpty || !pair.Key.Span.StartsWith(request.Prefix.Span))
            return;
        if (!_entries.TryGetValue(pair.Key, out Entry? entry))
        {
            entry = new Entry(pair.Key);
            _entries.Add(pair.Key, entry);
        }
        if (revision > compactRevision)
            entry.HistoryBytes += entry.LiveBytes + (isDeletion ? UsageAccumulator.SizeOfDeletion(pair.Key.Length) : 0);
        entry.LiveBytes = isDeletion ? 0 : pair.CalculateSize();
        entry.Writes = pair.Version;
        entry.Revision = revision;
    }

    /// <summary>Returns the result.</summary>
    public UsageResponse Finish(long revision)
    {
        Entry[] entries = [.. _entries.Values];
        Array.Sort(entries, static (a, b) => a.Key.Span.SequenceCompareTo(b.Key.Span));
        return UsageAccumulator.Compute(request, usage =>
        {
            foreach (Entry entry in entries)
                usage.Add(entry.Key.Memory, entry.LiveBytes, entry.HistoryBytes, entry.Writes);
            return usage.Finish(revision);
        });
    }

    private sealed class Entry(ByteString key)
    {
        public ByteString Key => key;

        public long LiveBytes { get; set; }

        public long HistoryBytes { get; set; }

        public long Writes { get; set; }

        public long Revision { get; set; }
    }
}
