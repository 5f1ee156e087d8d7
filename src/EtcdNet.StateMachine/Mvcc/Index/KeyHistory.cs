using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// A key and its versions. It refers to pages, so it is valid only until the cursor that returned it moves. It may
/// include versions after the reader's revision, and compacted versions that have not been pruned yet.
/// </summary>
internal readonly ref struct KeyHistory(IndexEpoch epoch, Page leaf, int slot)
{
    private readonly Page _leaf = leaf;

    public int KeyLength => _leaf.KeyLength(slot);

    /// <summary>Returns the key as an array that must not be modified.</summary>
    public byte[] KeyToArray() => _leaf.KeyToArray(slot);

    /// <summary>Copies the key and returns its length.</summary>
    public int CopyKey(Span<byte> destination) => _leaf.CopyKey(slot, destination);

    public bool HasKey(ReadOnlySpan<byte> key) => _leaf.HasKey(slot, key);

    /// <summary>Like <see cref="TryGetLive"/>, but it rarely has to search the older versions.</summary>
    public bool ExistsAt(long revision) => TryGetOnly(out KeyVersion newest)
        ? newest.Main <= revision
        : VersionCodec.DecodeChanges(_leaf.Value(slot)).ExistsAt(revision, newest) ?? TryGetLive(revision, out _);

    /// <summary>Gets the version at a main revision. Returns false if the key does not exist at it.</summary>
    public bool TryGetLive(long revision, out KeyVersion version) =>
        TryGet(revision, out version) && !version.IsTombstone;

    /// <summary>Gets the newest version at or before a main revision.</summary>
    public bool TryGet(long revision, out KeyVersion version) =>
        TryGet(new Revision(revision, KeyVersion.MaxSub), out version);

    /// <summary>Gets the newest version at or before a position.</summary>
    public bool TryGet(Revision position, out KeyVersion version)
    {
        long historyId = VersionCodec.Decode(_leaf.Value(slot), epoch.Generation, out version);
        return version.Revision <= position
            || (historyId != 0 && position.Main > 0 && TryGetOlder(historyId, position, out version));
    }

    /// <summary>Gets the newest version. Returns true only if it is a put and the key has no other version.</summary>
    public bool TryGetOnly(out KeyVersion newest) =>
        VersionCodec.Decode(_leaf.Value(slot), epoch.Generation, out newest) == 0;

    /// <summary>Returns the position from which a compaction keeps the versions.</summary>
    public Revision RetainedFrom(long compactRevision) =>
        !TryGet(compactRevision, out KeyVersion newest) ? default
        : newest.IsTombstoneBefore(compactRevision) ? new Revision(compactRevision, 0) : newest.Revision;

    /// <summary>Returns the versions at or after a position, oldest first.</summary>
    public VersionCursor From(Revision position) => new(epoch, _leaf.Value(slot), position);

    private bool TryGetOlder(long historyId, Revision position, out KeyVersion version)
    {
        Span<byte> buffer = stackalloc byte[VersionCodec.HistoryKeyBytesMax];
        var older = default(TreeCursor);
        bool found = older.Seek(epoch, epoch.History, VersionCodec.HistoryKey(historyId, position, buffer))
            || (older.MovePrevious() && VersionCodec.HistoryIdAt(older.Leaf, older.Slot) == historyId);
        version = default;
        if (found)
            VersionCodec.Decode(older.Leaf.Value(older.Slot), epoch.Generation, out version);
        return found;
    }
}

/// <summary>Iterates over the versions of a <see cref="KeyHistory"/>, and is valid for as long as that is.</summary>
internal ref struct VersionCursor
{
    private readonly KeyVersion _newest;
    private readonly long _historyId;
    private TreeCursor _older;
    private bool _hasOlder;
    private bool _hasNewest;

    public VersionCursor(IndexEpoch epoch, scoped ReadOnlySpan<byte> newest, Revision from)
    {
        _historyId = VersionCodec.Decode(newest, epoch.Generation, out _newest);
        _hasNewest = _newest.Revision >= from;
        _hasOlder = _historyId != 0 && _newest.Revision > from;
        if (!_hasOlder)
            return;
        Span<byte> buffer = stackalloc byte[VersionCodec.HistoryKeyBytesMax];
        _older.Seek(epoch, epoch.History, VersionCodec.HistoryKey(_historyId, from.Main > 0 ? from : default, buffer));
    }

    /// <summary>Reads the next version. Returns false after the newest one.</summary>
    public bool TryRead(out KeyVersion version)
    {
        _hasOlder = _hasOlder && _older.MoveToEntry()
            && VersionCodec.HistoryIdAt(_older.Leaf, _older.Slot) == _historyId;
        if (_hasOlder)
        {
            VersionCodec.Decode(_older.Leaf.Value(_older.Slot++), _newest.Generation, out version);
            return true;
        }
        bool found = _hasNewest;
        (version, _hasNewest) = (_newest, false);
        return found;
    }
}
