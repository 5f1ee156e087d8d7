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
        while (from is not null && FindNext(pinned.View, keys, ref interval, from) is { } key)
        {
            if (response.Entries.Count == limit || bytes >= PageBytes)
            {
                response.More = true;
                break;
            }
            BrowseEntry entry = Describe(pinned.View, keys, interval, key);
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
        using KeyCursor found = pinned.View.Index.Keys(KeyRange.Of(request.Key.Memory, default));
        if (!found.MoveNext())
            return response;
        int limit = request.Limit > 0 ? Math.Min(request.Limit, LimitMax) : DefaultVersions;
        long newest =
            request.BeforeRevision > 0 ? Math.Min(pinned.Revision, request.BeforeRevision - 1) : pinned.Revision;
        Revision retained = found.Current.RetainedFrom(pinned.CompactRevision);
        // If a transaction changed the key more than once, only its last change can be read.
        for (; found.Current.TryGet(newest, out KeyVersion version); newest = version.Main - 1)
        {
            if (version.Revision < retained || !pinned.Shows(version))
                break;
            response.More = response.Versions.Count == limit;
            if (response.More)
                break;
            response.Versions.Add(new KeyHistoryEntry { ModRevision = version.Main, Version = version.Version });
        }
        return response;
    }

    private static byte[]? KeyAfter(ReadOnlySpan<byte> name, bool isFolder) =>
        isFolder ? KeySelection.EndOf(name) : [.. name, 0];

    private static BrowseEntry Describe(ReadView view, KeySelection keys, int interval, byte[] key)
    {
        int slash = key.AsSpan(keys.Prefix.Length).IndexOf((byte)'/');
        if (slash < 0)
        {
            bool exists = view.Index.TryGetLive(key, view.CurrentRevision, out KeyVersion version);
            Invariant.Check(exists);
            return new BrowseEntry { Name = UnsafeByteOperations.UnsafeWrap(key), ModRevision = version.Main };
        }
        byte[] name = key.AsSpan(0, keys.Prefix.Length + slash + 1).ToArray();
        byte[]? end = KeySelection.EndOf(name);
        var folder = new BrowseEntry { Name = UnsafeByteOperations.UnsafeWrap(name), IsFolder = true };
        for (; interval < keys.Intervals.Count && keys.Intervals[interval].Intersect(name, end) is { } part; interval++)
            folder.Keys += view.Index.Count(part.Range, view.CurrentRevision);
        return folder;
    }

    /// <summary>Returns the first selected live key at or after a key, and advances to its interval.</summary>
    private static byte[]? FindNext(ReadView view, KeySelection keys, ref int interval, byte[] from)
    {
        for (; interval < keys.Intervals.Count; interval++)
        {
            if (keys.Intervals[interval].Intersect(from, null) is not { } rest)
                continue;
            foreach (KeyHistory item in view.Index.Keys(rest.Range, view.CurrentRevision))
            {
                if (item.TryGetLive(view.CurrentRevision, out _))
                    return item.KeyToArray();
            }
        }
        return null;
    }
}
