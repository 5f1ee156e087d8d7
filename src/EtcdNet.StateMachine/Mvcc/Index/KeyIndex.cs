using System.Diagnostics.CodeAnalysis;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// The key index, which consists of two trees. One maps each key to its newest version. The other has the older
/// versions, ordered by the history ID of their key and by revision. A key has a history ID while it is prunable, that
/// is, while it has older versions or is deleted. One thread writes, and all others use <see cref="Reader"/>.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Only readers dispose an epoch.")]
internal sealed partial class KeyIndex
{
    // Readers ignore versions after their revision, so a large batch may publish early to reuse the pages it replaced.
    private const int RetiredBlocksMax = 128;

    private const int LeavesPerShrink = 32;

    private readonly PagePool _pool = new();
    private readonly PageTree _keys;
    private readonly PageTree _history;
    private readonly IndexEpoch _working;
    private IndexEpoch _published;
    private long _nextHistoryId = 1;

    /// <summary>Creates an empty index, or loads one. Call <see cref="Publish"/> before the first read.</summary>
    /// <exception cref="InvalidDataException">The image is damaged.</exception>
    public KeyIndex(IImageReader? image = null)
    {
        (_working, _published) = (new IndexEpoch(_pool), new IndexEpoch(_pool) { Number = 0 });
        (Reader, WorkingReader) = (new IndexReader(this, isWriter: false), new IndexReader(this, isWriter: true));
        if (image is not null)
            (KeyCount, _nextHistoryId) = IndexImage.ReadCounters(image);
        _keys = image is null ? new PageTree(_pool) : TreeImage.Read(image, _pool);
        _history = image is null ? new PageTree(_pool) : TreeImage.Read(image, _pool);
        // History IDs only increase, so a key's first older version is always appended.
        _history.PacksAppends = true;
    }

    /// <summary>Reads the published state. Thread-safe.</summary>
    public IndexReader Reader { get; }

    /// <summary>Reads all changes, on the writer's thread.</summary>
    public IndexReader WorkingReader { get; }

    /// <summary>The create revisions below the pages that searches have visited.</summary>
    public CreateBoundsCache Bounds { get; } = new();

    /// <summary>The backend that the addresses refer to; see <see cref="RecordLocation.Generation"/>.</summary>
    public int Generation { get; set; }

    /// <summary>The number of keys, including deleted ones.</summary>
    public long KeyCount { get; private set; }

    /// <summary>
    /// The revision from which create revisions show whether a key exists. It is 0 unless data from etcd has a put
    /// whose create revision contradicts the key's history.
    /// </summary>
    public long CreatesFitFrom { get; set; }

    /// <summary>Whether keys that arrive in order fill their pages; see <see cref="PageTree.PacksAppends"/>.</summary>
    public bool PacksKeys { get => _keys.PacksAppends; set => _keys.PacksAppends = value; }

    public long LiveKeys => _keys.Root.Live;

    /// <summary>The size of the pages and long keys in use.</summary>
    public long UsedBytes => _pool.UsedBytes;

    /// <summary>The size that a second index with the same content may have.</summary>
    public long CopyBytes => _pool.CopyBytes;

    /// <summary>The size of the slabs, including free pages and pages that only readers use.</summary>
    public long SlabBytes => _pool.Slabs.Bytes;

    /// <summary>The pages of both trees.</summary>
    public PagePool Pool => _pool;

    public IndexEpoch Published => Volatile.Read(ref _published);

    public IndexEpoch Working => WithRoots(_working);

    /// <summary>Makes all changes visible to <see cref="Reader"/>.</summary>
    public void Publish() => _pool.EndEpoch(Interlocked.Exchange(ref _published, WithRoots(new IndexEpoch(_pool))));

    /// <summary>Reuses the long keys of another index for new keys, or stops doing so.</summary>
    public void ShareKeysWith(IndexReader? other) => _pool.FindSharedKey = other is null ? null : other.FindKey;

    /// <summary>Does a little work toward returning unneeded slabs to the heap. Returns true if more remains.</summary>
    public bool Shrink()
    {
        if (_pool.RetainsBlocks)
            Publish();
        // While readers retain the old pages, moving them would only take more memory.
        if (_pool.RetainsBlocks || !_pool.Slabs.IsSparse)
            return false;
        for (int i = 0; i < LeavesPerShrink; i++)
        {
            _keys.EvacuateNext();
            _history.EvacuateNext();
        }
        Publish();
        return _pool.Slabs.IsSparse;
    }

    /// <summary>Retains the current state, so that another thread can save it.</summary>
    public IndexImage CaptureImage()
    {
        Publish();
        return new IndexImage(Reader.Enter(), _history.Root, KeyCount, _nextHistoryId, UsedBytes);
    }

    /// <summary>Returns the newest version of a key, or a tombstone at revision 0 if the key is unknown.</summary>
    public KeyVersion Newest(ReadOnlySpan<byte> key)
    {
        Find(key, out KeyVersion newest, out _);
        return newest;
    }

    /// <summary>Adds a version of a key, or replaces the one with the same revision.</summary>
    public void Set(ReadOnlySpan<byte> key, in KeyVersion version)
    {
        long historyId = Find(key, out KeyVersion newest, out EarlierChanges known);
        bool hasOlder = newest.Main > 0 && newest.Revision != version.Revision;
        bool isNewest = version.Revision >= newest.Revision;
        bool becomesPrunable = historyId == 0 && (hasOlder || version.IsTombstone);
        if (becomesPrunable)
            historyId = _nextHistoryId++;
        EarlierChanges changes = isNewest ? known.After(newest, version) : known;
        if (hasOlder)
        {
            ref readonly KeyVersion older = ref isNewest ? ref newest : ref version;
            bool isAdded = _history.Set(
                VersionCodec.HistoryKey(historyId, older.Revision, stackalloc byte[VersionCodec.HistoryKeyBytesMax]),
                VersionCodec.Encode(older, historyId: 0, default, stackalloc byte[VersionCodec.ValueBytesMax]));
            // While a store is loaded, a version can arrive between two that were taken to be consecutive.
            if (isAdded && !isNewest)
                changes = default;
        }
        if (isNewest || becomesPrunable || changes != known)
            SetNewest(key, isNewest ? version : newest, historyId, historyId == 0 ? default : changes);
        PublishIfMuchIsRetired();
    }

    /// <summary>Sets the newest version of a key, and discards the one that it replaces.</summary>
    public void ReplaceNewest(ReadOnlySpan<byte> key, in KeyVersion version)
    {
        long historyId = Find(key, out _, out _);
        SetNewest(key, version, historyId == 0 && version.IsTombstone ? _nextHistoryId++ : historyId);
    }

    private long Find(ReadOnlySpan<byte> key, out KeyVersion newest, out EarlierChanges changes)
    {
        (newest, changes) = (default, default);
        if (!_keys.TryGet(key, out ReadOnlySpan<byte> value))
            return 0;
        long historyId = VersionCodec.Decode(value, Generation, out newest);
        changes = historyId == 0 ? EarlierChanges.None : VersionCodec.DecodeChanges(value);
        return historyId;
    }

    private void SetNewest(
        ReadOnlySpan<byte> key, in KeyVersion version, long historyId, EarlierChanges changes = default)
    {
        Span<byte> buffer = stackalloc byte[VersionCodec.ValueBytesMax];
        if (_keys.Set(key, VersionCodec.Encode(version, historyId, changes, buffer), version.LastChange))
            KeyCount++;
    }

    private void PublishIfMuchIsRetired()
    {
        if (_pool.RetiredCount >= RetiredBlocksMax)
            Publish();
    }

    private IndexEpoch WithRoots(IndexEpoch epoch)
    {
        (epoch.Keys, epoch.History) = (_keys.Root, _history.Root.Page);
        (epoch.Number, epoch.Generation) = (_pool.CurrentEpoch, Generation);
        return epoch;
    }
}
