using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// The versions of one key, oldest first. One thread appends and prunes, and any thread reads without a lock: a slot's
/// revision is written last, and arrays are replaced rather than shortened in place.
/// <para>
/// The history may be pruned during a read. Compacting at revision C does not affect reads at C or later, so a reader
/// only has to check afterwards that its revision is not below the compact revision.
/// </para>
/// <para>
/// Most keys have one version after a compaction. It is stored in this object, which takes 56 bytes plus the key.
/// </para>
/// </summary>
internal sealed class KeyHistory
{
    private const uint QueuedFlag = 0x8000_0000;
    private const int DroppedShift = 29;
    private const uint DroppedMask = 3u << DroppedShift;

    // Up to this many compacted versions are only marked as dropped and keep their array slots. A compaction may prune
    // most keys, and allocating a new array for each would cause long GC pauses.
    private const int DroppedMax = 2;

    private const long Removed = -1;

    // A key with a higher version number keeps its array.
    private const int VersionBits = 14;
    private const long InlineVersionMax = (1 << VersionBits) - 1;

    private readonly VersionTable _table;

    // The rest of the inline version. These fields change only while the versions are in an array.
    private uint _firstSub;
    private ulong _firstCreateAndVersion;

    // Holds one of three things. While the only version is stored inline: its packed revision and size. While the
    // versions are in an array: the NoVersion marker bits plus the array's index in the version table. After compaction
    // has removed the key: Removed.
    private long _firstOrNumber;

    // Packs the number of used slots, the number of leading slots that were dropped, and the queued flag.
    private uint _state;

    /// <summary>Creates a history with one version.</summary>
    public KeyHistory(byte[] key, in KeyVersion first, VersionTable table)
    {
        Key = key;
        _table = table;
        if (TryStoreInline(first))
            return;
        var items = new PackedVersion[1];
        Store(items, 0, first);
        Replace(items, 1);
    }

    /// <summary>The key. The array must not be modified.</summary>
    public byte[] Key { get; }

    /// <summary>The number of versions that compaction has not removed. Writer thread only.</summary>
    public int Count => Places - Dropped;

    /// <summary>True while the key is in the compactor's queue. Writer thread only.</summary>
    public bool IsQueued
    {
        get => (_state & QueuedFlag) != 0;
        set => _state = value ? _state | QueuedFlag : _state & ~QueuedFlag;
    }

    /// <summary>The newest version, even if it is not yet visible to readers. Writer thread only.</summary>
    public KeyVersion Last => At(Count - 1);

    /// <summary>True if a future compaction could remove a version of this key. Writer thread only.</summary>
    public bool IsPrunable => Count > 1 || Last.IsTombstone;

    /// <summary>Returns the version at an index. Writer thread only.</summary>
    public KeyVersion At(int index) => Versions[Dropped + index];

    private int Places => (int)(_state & ~(QueuedFlag | DroppedMask));

    private int Dropped => (int)((_state & DroppedMask) >> DroppedShift);

    /// <summary>Gets the newest version at or before a main revision. Thread-safe.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryGet(long revision, out KeyVersion version)
    {
        PackedVersion[]? items = ReadItems(out version);
        if (items is null)
            return version.Main <= revision;
        int index = LastAtOrBefore(items, revision);
        version = index < 0 ? default : items[index].Unpack(items[index].MainAndSize);
        return index >= 0;
    }

    /// <summary>Returns true if the key exists at a main revision. Thread-safe.</summary>
    public bool IsLiveAt(long revision)
    {
        PackedVersion[]? items = ReadItems(out KeyVersion first);
        if (items is null)
            return first.Main <= revision;
        int index = LastAtOrBefore(items, revision);
        return index >= 0 && !items[index].IsTombstone;
    }

    /// <summary>A stable view of the versions, for iteration. Thread-safe.</summary>
    public VersionList Versions => new(ReadItems(out KeyVersion first), first);

    /// <summary>Appends a version, which readers at older revisions do not see. Writer thread only.</summary>
    public void Append(in KeyVersion version)
    {
        Invariant.Check(Last.Revision < version.Revision);
        PackedVersion[] items = ReadItems(out _) is { } known && known.Length > Places ? known : Grow(version);
        Store(items, Places, version);
        _state++;
    }

    /// <summary>Allocates the slots for a known total number of changes at once. Writer thread only.</summary>
    public void Reserve(int count)
    {
        if (count > Count)
            Resize(count);
    }

    /// <summary>
    /// The revision of the value before the newest version; see <see cref="VersionList.PairBefore"/>. Writer thread
    /// only.
    /// </summary>
    public Revision? PairBeforeLast => Versions.PairBefore(Places - 1);

    /// <summary>
    /// Returns how many of the oldest versions a compaction at the revision removes. Writer thread only.
    /// </summary>
    public int PrunableAt(long compactRevision) =>
        ReadItems(out _) is { } items ? PrunableAt(new VersionList(items, default), compactRevision) - Dropped : 0;

    /// <summary>
    /// Returns how many leading slots a compaction removes. The newest version at or before the compact revision is
    /// kept unless it is a tombstone. A tombstone exactly at the compact revision is also kept, so that a watcher
    /// starting there sees the delete (as in etcd since 3.5.16).
    /// </summary>
    public static int PrunableAt(in VersionList versions, long compactRevision)
    {
        int newest = versions.LastAtOrBefore(compactRevision);
        if (newest < 0)
            return 0;
        KeyVersion version = versions[newest];
        return version.IsTombstone && version.Main < compactRevision ? newest + 1 : newest;
    }

    /// <summary>Removes the oldest versions. At least one must remain. Writer thread only.</summary>
    public void Drop(int count)
    {
        int left = Count - count;
        PackedVersion[]? items = ReadItems(out _);
        Invariant.Check(left > 0 && items is not null);
        int number = (int)_firstOrNumber;
        if (left == 1 && TryStoreInline(Last))
        {
            _table.Free(number);
            return;
        }

        int dropped = Dropped;
        if (dropped + count > DroppedMax)
        {
            Replace(items.AsSpan(dropped + count, left).ToArray(), left);
            return;
        }

        for (int i = 0; i < count; i++)
            items[dropped + i].Drop();
        _state += (uint)count << DroppedShift;
    }

    /// <summary>
    /// Removes all versions. Readers that still find the key in an older tree see an empty history. Writer thread only.
    /// </summary>
    public void Remove()
    {
        long number = _firstOrNumber;
        Invariant.Check(IsNumber(number) && number != Removed);
        Volatile.Write(ref _firstOrNumber, Removed);
        _table.Free((int)number);
    }

    private static bool IsNumber(long word) => (word & PackedVersion.NoVersion) == PackedVersion.NoVersion;

    /// <summary>Returns the version array, or null and the only version if that is stored inline.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private PackedVersion[]? ReadItems(out KeyVersion first)
    {
        while (true)
        {
            long freed = _table.FreedCount;
            long word = Volatile.Read(ref _firstOrNumber);
            if (IsNumber(word))
            {
                first = default;
                PackedVersion[]? items = word == Removed ? [] : _table[(int)word];
                // If compaction has just freed this key's table slot, it may hold another key's array.
                if (_table.FreedCount == freed)
                    return items;
                continue;
            }
            uint sub = Volatile.Read(ref _firstSub);
            ulong rest = Volatile.Read(ref _firstCreateAndVersion);
            first = new(
                PackedVersion.MainOf(word), PackedVersion.SubOf(sub), (long)(rest >> VersionBits),
                (long)rest & InlineVersionMax, PackedVersion.HasLeaseIn(sub), PackedVersion.SizeOf(word));
            // A version that replaces a published one has a higher revision, so an equal word means no change.
            if (Volatile.Read(ref _firstOrNumber) == word)
                return null;
        }
    }

    private bool TryStoreInline(in KeyVersion only)
    {
        if (only.IsTombstone || only.Version > InlineVersionMax)
            return false;
        Invariant.Check(only.Create <= only.Main);
        Volatile.Write(ref _firstSub, PackedVersion.PackSub(only));
        Volatile.Write(ref _firstCreateAndVersion, (ulong)only.Create << VersionBits | (ulong)only.Version);
        Volatile.Write(ref _firstOrNumber, PackedVersion.PackMain(only));
        _state = (_state & QueuedFlag) | 1;
        return true;
    }

    private PackedVersion[] Grow(in KeyVersion next)
    {
        int count = Count;
        // Users delete keys to recover from low memory, so a delete must allocate little: a short history grows by only
        // the slot that the tombstone needs.
        return Resize(count < 4 ? count + (next.IsTombstone ? 1 : 2) : count + (count >> 1));
    }

    private PackedVersion[] Resize(int capacity)
    {
        int count = Count;
        var grown = new PackedVersion[capacity];
        if (ReadItems(out KeyVersion first) is { } items)
            items.AsSpan(Dropped, count).CopyTo(grown);
        else
            Store(grown, 0, first);
        Replace(grown, count);
        return grown;
    }

    private void Replace(PackedVersion[] items, int count)
    {
        if (IsNumber(_firstOrNumber))
            _table[(int)_firstOrNumber] = items;
        else
            Volatile.Write(ref _firstOrNumber, PackedVersion.NoVersion | (uint)_table.Add(items));
        _state = (_state & QueuedFlag) | (uint)count;
    }

    private static void Store(PackedVersion[] items, int index, in KeyVersion version)
    {
        items[index].SetRest(version);
        Volatile.Write(ref items[index].MainAndSize, PackedVersion.PackMain(version));
    }

    private static int LastAtOrBefore(PackedVersion[] items, long revision)
    {
        int low = 0;
        int high = items.Length;
        while (low < high)
        {
            int middle = (low + high) >> 1;
            long main = PackedVersion.MainOf(Volatile.Read(ref items[middle].MainAndSize));
            if (main == 0 || main > revision)
                high = middle;
            else
                low = middle + 1;
        }
        return low - 1;
    }

    /// <summary>A reader's view of a key's versions. It can change only by growing at the end.</summary>
    public readonly struct VersionList(PackedVersion[]? items, KeyVersion first)
    {
        /// <summary>
        /// Gets the version at an index, which must not exceed a result of <see cref="LastAtOrBefore"/>.
        /// </summary>
        public KeyVersion this[int index] => items is null ? first : items[index].Unpack(Volatile.Read(ref items[index].MainAndSize));

        /// <summary>Returns the index of the newest version at or before a revision, or −1.</summary>
        public int LastAtOrBefore(long revision) =>
            items is null ? (first.Main <= revision ? 0 : -1) : KeyHistory.LastAtOrBefore(items, revision);

        /// <summary>
        /// Returns the revision of the prev_kv for a watch event. As in etcd, this is the value at mod_revision − 1, so
        /// earlier changes in the same transaction are ignored. Returns null for a put that created the key.
        /// </summary>
        public Revision? PairBefore(int index)
        {
            KeyVersion change = this[index];
            if (change.Create == change.Main)
                return null;
            do
                index--;
            while (index >= 0 && this[index].Main == change.Main);
            return index < 0 || this[index].IsTombstone ? null : this[index].Revision;
        }
    }
}
