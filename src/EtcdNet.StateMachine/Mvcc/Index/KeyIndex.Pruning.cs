using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>Receives a version that was removed from the index. It must not access the index.</summary>
internal delegate void PrunedVersion(ReadOnlySpan<byte> key, in KeyVersion version);

/// <summary>Removes compacted versions.</summary>
internal sealed partial class KeyIndex
{
    /// <summary>
    /// A pass that visits the prunable keys in byte order. Writes after the compact revision may occur between its
    /// steps.
    /// </summary>
    public sealed class PrunePass(KeyIndex index, long compactRevision, PrunedVersion pruned)
    {
        // Keys that become prunable later have changed only after the compact revision. Skipping them ensures that the
        // pass ends under any load.
        private readonly long _historyIdLimit = index._nextHistoryId;
        private byte[]? _key;
        private bool _hasKey;

        /// <summary>Visits about this many keys and versions. Returns true if work remains.</summary>
        public bool Step(long budget)
        {
            while (_hasKey = _hasKey || FindNextKey())
            {
                if (budget <= 0)
                    return true;
                _hasKey = PruneOldest(_key, out bool hasRemovedOlder);
                budget -= (hasRemovedOlder ? 1 : 0) + (_hasKey ? 0 : 1);
                index.PublishIfMuchIsRetired();
            }
            return false;
        }

        /// <summary>Prunes one key of the index, regardless of the position of the pass.</summary>
        public void Prune(ReadOnlySpan<byte> key)
        {
            while (PruneOldest(key, out _))
            {
            }
        }

        private bool FindNextKey()
        {
            var keys = new TreeCursor { WantsPrunable = true };
            if (keys.Seek(index.Working, index._keys.Root.Page, _key) && _key is not null)
                keys.Slot++;
            for (; keys.MoveToEntry(); keys.Slot++)
            {
                ReadOnlySpan<byte> value = keys.Leaf.Value(keys.Slot);
                if ((value[0] & Subtree.PrunableFlag) == 0 || VersionCodec.Decode(value, 0, out _) >= _historyIdLimit)
                    continue;
                _key = keys.Leaf.KeyToArray(keys.Slot);
                return true;
            }
            return false;
        }

        // Returns false when the key is finished. Versions are removed oldest first, so that a put never outlives the
        // tombstone that hides it.
        private bool PruneOldest(ReadOnlySpan<byte> key, out bool hasRemovedOlder)
        {
            hasRemovedOlder = false;
            Invariant.Check(index._keys.TryGet(key, out ReadOnlySpan<byte> value));
            long historyId = VersionCodec.Decode(value, index.Generation, out KeyVersion newest);
            var versions = new VersionCursor(index.Working, value, from: default);
            versions.TryRead(out KeyVersion oldest);
            if (versions.TryRead(out KeyVersion next))
            {
                if (!IsDiscarded(oldest, next))
                    return false;
                // Looking ahead saves a search that would only find that the key is finished.
                bool hasThird = versions.TryRead(out KeyVersion third);
                Span<byte> buffer = stackalloc byte[VersionCodec.HistoryKeyBytesMax];
                Invariant.Check(index._history.Remove(VersionCodec.HistoryKey(historyId, oldest.Revision, buffer)));
                pruned(key, oldest);
                hasRemovedOlder = true;
                if (hasThird || newest.IsTombstone)
                    return !hasThird || IsDiscarded(next, third);
            }
            if (newest.IsTombstoneBefore(compactRevision))
            {
                index._keys.Remove(key);
                index.KeyCount--;
                pruned(key, newest);
            }
            else if (!newest.IsTombstone)
            {
                index.SetNewest(key, newest, historyId: 0);
            }
            return false;
        }

        private bool IsDiscarded(in KeyVersion oldest, in KeyVersion next) =>
            next.Main <= compactRevision || oldest.IsTombstoneBefore(compactRevision);
    }
}
