using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Finds the versions of consecutive keys at a revision. Their older versions are scattered over the history tree, so
/// a single search mostly waits for cache misses. The searches of a group descend together, and each prefetches what
/// it reads next, so that the misses overlap.
/// </summary>
internal static class GroupSearch
{
    /// <summary>The size of a group. The prefetched data of a larger one would displace itself in the cache.</summary>
    public const int KeysMax = 8;

    /// <summary>Gets the version of each key from a slot on, or a tombstone if the key does not exist.</summary>
    public static void Find(
        IndexEpoch epoch, in Page leaf, int slot, long revision, Span<KeyVersion> versions, KeptVersions? kept)
    {
        Span<Search> searches = stackalloc Search[KeysMax];
        int count = 0;
        for (int i = 0; i < versions.Length; i++)
        {
            long historyId = VersionCodec.Decode(leaf.Value(slot + i), epoch.Generation, out versions[i]);
            if (versions[i].Main <= revision || kept?.TryTake(historyId, epoch.Generation, out versions[i]) == true)
                continue;
            versions[i] = default;
            if (historyId != 0 && revision > 0)
                searches[count++].Start(i, historyId, revision, epoch.History);
        }
        if (count == 0)
            return;
        Descend(epoch, searches[..count]);
        foreach (ref Search search in searches[..count])
        {
            ref KeyVersion version = ref versions[search.Index];
            Page older = epoch[search.Page];
            int found = older.ChildOf(search.Key);
            // Before the first entry of a leaf, the search must continue in the previous leaf.
            if (found < 0)
                new KeyHistory(epoch, leaf, slot + search.Index).TryGet(revision, out version);
            else if (VersionCodec.HistoryIdAt(older, found) == search.HistoryId)
                VersionCodec.Decode(older.Value(found), epoch.Generation, out version);
            if (!version.IsTombstone)
                kept?.Add(search.HistoryId, version);
        }
    }

    // All leaves have the same depth.
    [SuppressMessage("Performance", "CA1517", Justification = "The loop changes the elements through references.")]
    private static void Descend(IndexEpoch epoch, Span<Search> searches)
    {
        while (!epoch[searches[0].Page].IsLeaf)
        {
            foreach (ref Search search in searches)
            {
                Page inner = epoch[search.Page];
                search.Page = inner.Child(inner.ChildOf(search.Key)).Page;
                epoch.Pool[search.Page].PrefetchSlots();
            }
        }
        foreach (ref Search search in searches)
            epoch[search.Page].PrefetchEntry(search.Key);
    }

    private struct Search
    {
        public long HistoryId;
        public int Index;
        public int Page;

        private int _keyLength;
        private KeyBytes _key;

        [UnscopedRef]
        public readonly ReadOnlySpan<byte> Key => _key[.._keyLength];

        public void Start(int index, long historyId, long revision, int root)
        {
            (Index, HistoryId, Page) = (index, historyId, root);
            _keyLength = VersionCodec.HistoryKey(historyId, new Revision(revision, KeyVersion.MaxSub), _key).Length;
        }
    }

    [InlineArray(VersionCodec.HistoryKeyBytesMax)]
    private struct KeyBytes
    {
        private byte _first;
    }
}
