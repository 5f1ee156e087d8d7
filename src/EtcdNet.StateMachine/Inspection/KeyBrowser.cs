using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Inspection;

/// <summary>
/// Lists folders, keys and versions from the index alone. The index counts the live keys of every subtree, so each
/// entry takes logarithmic time, regardless of the size of a folder and the number of deleted keys. Thread-safe.
/// </summary>
public static class KeyBrowser
{
    private const int DefaultEntries = 200;
    private const int DefaultVersions = 50;
    private const int LimitMax = 1000;
    private const int PageBytes = 1 << 20;

    /// <summary>Returns one page of the folders and keys directly below the prefix of a selection.</summary>
    public static BrowseResponse Browse(MvccStore store, KeySelection keys, BrowseRequest request)
    {
        using var pinned = new PinnedView(store);
        var response = new BrowseResponse { Revision = pinned.Revision };
        int limit = request.Limit > 0 ? Math.Min(request.Limit, LimitMax) : DefaultEntries;
        byte[]? from = request.After.IsEmpty ? [] : KeyAfter(request.After.Span, request.AfterIsFolder);
        int interval = 0, bytes = 0;
        while (from is not null && FindNext(pinned.View, keys, ref interval, from) is { } item)
        {
            if (response.Entries.Count == limit || bytes >= PageBytes)
            {
                response.More = true;
                break;
            }
            BrowseEntry entry = Describe(pinned.View, keys, interval, item);
            response.Entries.Add(entry);
            bytes += entry.Name.Length;
            from = KeyAfter(entry.Name.Span, entry.IsFolder);
        }
        return response;
    }

    /// <summary>Returns one page of the retained versions of a key, newest first.</summary>
    public static KeyHistoryResponse History(MvccStore store, KeyHistoryRequest request)
    {
        using var pinned = new PinnedView(store);
        var response = new KeyHistoryResponse { Revision = pinned.Revision, CompactRevision = pinned.CompactRevision };
        if (IndexReader.Find(pinned.View.Root, request.Key.Span) is not { } item)
            return response;
        int limit = request.Limit > 0 ? Math.Min(request.Limit, LimitMax) : DefaultVersions;
        long newest =
            request.BeforeRevision > 0 ? Math.Min(pinned.Revision, request.BeforeRevision - 1) : pinned.Revision;
        KeyHistory.VersionList versions = item.Versions;
        int index = versions.LastAtOrBefore(newest);
        while (pinned.Retains(versions, index) && response.Versions.Count < limit)
        {
            KeyVersion version = versions[index];
            response.Versions.Add(new KeyHistoryEntry { ModRevision = version.Main, Version = version.Version });
            // If a transaction changed the key more than once, only its last change can be read.
            index = versions.LastAtOrBefore(version.Main - 1);
        }
        response.More = pinned.Retains(versions, index);
        return response;
    }

    private static byte[]? KeyAfter(ReadOnlySpan<byte> name, bool isFolder) =>
        isFolder ? KeySelection.EndOf(name) : [.. name, 0];

    private static BrowseEntry Describe(ReadView view, KeySelection keys, int interval, KeyHistory item)
    {
        int slash = item.Key.AsSpan(keys.Prefix.Length).IndexOf((byte)'/');
        if (slash < 0)
        {
            bool exists = item.TryGet(view.CurrentRevision, out KeyVersion version);
            Invariant.Check(exists);
            return new BrowseEntry { Name = UnsafeByteOperations.UnsafeWrap(item.Key), ModRevision = version.Main };
        }
        byte[] name = item.Key.AsSpan(0, keys.Prefix.Length + slash + 1).ToArray();
        byte[]? end = KeySelection.EndOf(name);
        var folder = new BrowseEntry { Name = UnsafeByteOperations.UnsafeWrap(name), IsFolder = true };
        for (; interval < keys.Intervals.Count && keys.Intervals[interval].Intersect(name, end) is { } part; interval++)
            folder.Keys += IndexReader.Count(view.Root, part.Range, view.CurrentRevision);
        return folder;
    }

    /// <summary>Returns the first selected live key at or after a key, and advances to its interval.</summary>
    private static KeyHistory? FindNext(ReadView view, KeySelection keys, ref int interval, byte[] from)
    {
        for (; interval < keys.Intervals.Count; interval++)
        {
            if (keys.Intervals[interval].Intersect(from, null) is { } rest
                && FindLive(view.Root, rest.Start, view.CurrentRevision) is { } item && rest.EndsAfter(item.Key))
            {
                return item;
            }
        }
        return null;
    }

    private static KeyHistory? FindLive(IndexNode node, ReadOnlySpan<byte> from, long revision)
    {
        if (node.Live == 0)
            return null;
        if (node is LeafNode leaf)
        {
            foreach (KeyHistory item in leaf.Items[leaf.LowerBound(from, out _)..])
            {
                if (item.IsLiveAt(revision))
                    return item;
            }
            return null;
        }
        var inner = (InnerNode)node;
        for (int child = inner.ChildOf(from); child < inner.Count; child++)
        {
            if (FindLive(inner.Children[child], from, revision) is { } found)
                return found;
        }
        return null;
    }
}
