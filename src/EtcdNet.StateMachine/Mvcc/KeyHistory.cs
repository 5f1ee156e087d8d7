using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// The changes of one key, oldest first. One thread appends and prunes; any thread reads without a lock:
/// a slot's revision is written last, arrays are replaced and never shortened in place.
/// <para>
/// A reader may meet a history that was pruned meanwhile. Pruning for a compaction at C changes nothing that a reader at
/// C or later sees, so a reader only has to check afterwards that its revision is not below the compact revision.
/// </para>
/// <para>A key that was put once (most keys) keeps its only version in the object itself: 48 bytes plus the key.</para>
/// </summary>
internal sealed class KeyHistory
{
    private const uint QueuedFlag = 0x8000_0000;
    private const int DroppedShift = 29;
    private const uint DroppedMask = 3u << DroppedShift;

    // A compaction may prune most keys. With a new array for each of them the garbage collector would stop everybody to move the arrays.
    private const int DroppedMax = 2;

    private const long Removed = -1;

    private readonly VersionTable _table;
    private readonly uint _firstSub;

    // Revision and size of the only version; then, with the bits of NoVersion, the number of the array in the table; in the end Removed.
    private long _firstOrNumber;

    // Places in use, how many of the first ones hold a change that was removed, and whether the key is queued.
    private uint _state;

    /// <summary>A key with one change.</summary>
    public KeyHistory(byte[] key, in KeyVersion first, VersionTable table)
    {
        Key = key;
        _table = table;
        _state = 1;
        if (first.Version == 1 && first.Create == first.Main)
        {
            _firstOrNumber = PackedVersion.PackMain(first);
            _firstSub = PackedVersion.PackSub(first);
            return;
        }
        var items = new PackedVersion[1];
        Store(items, 0, first);
        Replace(items, 1);
    }

    /// <summary>The key; never changed.</summary>
    public byte[] Key { get; }

    /// <summary>Changes that are left. Writer only.</summary>
    public int Count => Places - Dropped;

    /// <summary>Waits in the compactor's queue. Writer only.</summary>
    public bool IsQueued
    {
        get => (_state & QueuedFlag) != 0;
        set => _state = value ? _state | QueuedFlag : _state & ~QueuedFlag;
    }

    /// <summary>Newest change, visible to readers or not. Writer only.</summary>
    public KeyVersion Last => At(Count - 1);

    /// <summary>A compaction far enough would find something to prune. Writer only.</summary>
    public bool IsPrunable => Count > 1 || Last.IsTombstone;

    /// <summary>A change by its place. Writer only.</summary>
    public KeyVersion At(int index) => ReadItems(out long first) is { } items ? items[Dropped + index].Unpack(items[Dropped + index].MainAndSize) : First(first);

    private int Places => (int)(_state & ~(QueuedFlag | DroppedMask));

    private int Dropped => (int)((_state & DroppedMask) >> DroppedShift);

    /// <summary>Newest change at or before a main revision. Any thread.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryGet(long revision, out KeyVersion version)
    {
        PackedVersion[]? items = ReadItems(out long first);
        if (items is null)
        {
            version = First(first);
            return PackedVersion.MainOf(first) <= revision;
        }
        int index = LastAtOrBefore(items, revision);
        version = index < 0 ? default : items[index].Unpack(items[index].MainAndSize);
        return index >= 0;
    }

    /// <summary>True when the key exists at a main revision. Any thread.</summary>
    public bool IsLiveAt(long revision)
    {
        PackedVersion[]? items = ReadItems(out long first);
        if (items is null)
            return PackedVersion.MainOf(first) <= revision;
        int index = LastAtOrBefore(items, revision);
        return index >= 0 && !items[index].IsTombstone;
    }

    /// <summary>A stable view for readers that walk through the changes. Any thread.</summary>
    public VersionList Versions => ReadItems(out long first) is { } items ? new(items, default) : new(null, First(first));

    /// <summary>Adds a change. Invisible to readers whose revision is older. Writer only.</summary>
    public void Append(in KeyVersion version)
    {
        Invariant.Check(Last.Revision < version.Revision);
        PackedVersion[] items = ReadItems(out _) is { } known && known.Length > Places ? known : Grow(version);
        Store(items, Places, version);
        _state++;
    }

    /// <summary>Allocates the slots for a known total number of changes at once. Writer only.</summary>
    public void Reserve(int count)
    {
        if (count > Count)
            Resize(count);
    }

    /// <summary>The pair before the newest change, see <see cref="VersionList.PairBefore"/>. Writer only.</summary>
    public Revision? PairBeforeLast => Versions.PairBefore(Places - 1);

    /// <summary>How many of the oldest changes a compaction at a revision removes. Writer only.</summary>
    public int PrunableAt(long compactRevision) =>
        ReadItems(out _) is { } items ? PrunableAt(new VersionList(items, default), compactRevision) - Dropped : 0;

    /// <summary>
    /// The rule of compaction, in places: the newest change at or before it stays, unless it is a tombstone; a tombstone exactly at
    /// the compact revision stays too, so that a watcher that starts there still sees the delete (etcd since 3.5.16).
    /// </summary>
    public static int PrunableAt(in VersionList versions, long compactRevision)
    {
        int newest = versions.LastAtOrBefore(compactRevision);
        if (newest < 0)
            return 0;
        KeyVersion version = versions[newest];
        return version.IsTombstone && version.Main < compactRevision ? newest + 1 : newest;
    }

    /// <summary>Removes the oldest changes; at least one must stay. Writer only.</summary>
    public void Drop(int count)
    {
        int left = Count - count;
        PackedVersion[]? items = ReadItems(out _);
        Invariant.Check(left > 0 && items is not null);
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

    /// <summary>A compaction has removed all changes. Who still finds the key in an older tree sees none. Writer only.</summary>
    public void Remove()
    {
        long number = _firstOrNumber;
        Invariant.Check(IsNumber(number) && number != Removed);
        Volatile.Write(ref _firstOrNumber, Removed);
        _table.Free((int)number);
    }

    private static bool IsNumber(long word) => (word & PackedVersion.NoVersion) == PackedVersion.NoVersion;

    /// <summary>The changes; null while there is only a first one, of which <paramref name="word"/> then has revision and size.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private PackedVersion[]? ReadItems(out long word)
    {
        word = Volatile.Read(ref _firstOrNumber);
        if (!IsNumber(word))
            return null;
        PackedVersion[]? items = word == Removed ? null : _table[(int)word];
        // The number may have gone to another key meanwhile.
        return Volatile.Read(ref _firstOrNumber) == Removed ? [] : items;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private KeyVersion First(long word) => new(
        PackedVersion.MainOf(word), PackedVersion.SubOf(_firstSub), PackedVersion.MainOf(word), 1, PackedVersion.HasLeaseIn(_firstSub), PackedVersion.SizeOf(word));

    private PackedVersion[] Grow(in KeyVersion next)
    {
        int count = Count;
        // Deleting keys is the way out of low memory, so a key with a short history gets no spare slot for it.
        return Resize(count < 4 ? count + (next.IsTombstone ? 1 : 2) : count + (count >> 1));
    }

    private PackedVersion[] Resize(int capacity)
    {
        int count = Count;
        var grown = new PackedVersion[capacity];
        if (ReadItems(out long first) is { } items)
            items.AsSpan(Dropped, count).CopyTo(grown);
        else
            Store(grown, 0, First(first));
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

    /// <summary>The changes of a key as one reader sees them; never changes under it except by growing at the end.</summary>
    public readonly struct VersionList(PackedVersion[]? items, KeyVersion first)
    {
        /// <summary>A change by its place; the place must have come from <see cref="LastAtOrBefore"/> or be below such a one.</summary>
        public KeyVersion this[int index] => items is null ? first : items[index].Unpack(Volatile.Read(ref items[index].MainAndSize));

        /// <summary>Place of the newest change at or before a revision, −1 for none.</summary>
        public int LastAtOrBefore(long revision) =>
            items is null ? (first.Main <= revision ? 0 : -1) : KeyHistory.LastAtOrBefore(items, revision);

        /// <summary>
        /// The pair that a watcher is told as the one before a change: that of the main revision before, whatever the same transaction
        /// did to the key earlier; none before a put that created the key (as etcd: prev_kv is read at mod_revision − 1).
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
