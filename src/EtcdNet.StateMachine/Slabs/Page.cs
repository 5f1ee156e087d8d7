using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace EtcdNet.StateMachine.Slabs;

/// <summary>
/// A page of a B+tree, with entries in key order:
/// <code>
/// header · the prefix that all keys share · slots → free space ← entries
/// slot:  offset of the entry (2 bytes) · the first two bytes of the suffix, which decide most comparisons
/// entry: length of the value (1) · length of the suffix (1) · value · suffix, or the number of a long key
/// </code>
/// In an inner page, the key of an entry is the lower bound of its <see cref="Subtree"/>.
/// </summary>
internal readonly ref struct Page(PagePool pool, Span<byte> bytes)
{
    public const int Bytes = 4096;
    public const int HeaderBytes = 16;

    /// <summary>
    /// The longest key that is stored in a page. A longer one is a separate array in the pool, which takes less memory
    /// because it needs no free space around it and can be shared with a lease.
    /// </summary>
    public const int KeyBytesMax = 144;

    /// <summary>Used instead of the number of a long key for a key that is stored in the page.</summary>
    public const int ShortKey = 0;

    /// <summary>The size of an entry and its slot, apart from the suffix and the value.</summary>
    public const int EntryOverheadBytes = sizeof(uint) + LengthsBytes;

    private const int LengthsBytes = 2;
    private const byte LongKeyMark = 255;
    private const int CacheLineBytes = 64;

    // The header and the slots of a page with small entries.
    private const int TypicalSlotsEnd = 512;

    private readonly Span<byte> _bytes = bytes;

    /// <summary>The epoch in which the page was created.</summary>
    public long Birth => Fields.Birth;

    public bool IsLeaf => Fields.IsLeaf;

    public int Count => Fields.Count;

    /// <summary>The size of the content, without the gaps that removed entries have left.</summary>
    public int UsedBytes => Fields.UsedBytes;

    public ReadOnlySpan<byte> Prefix
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _bytes.Slice(HeaderBytes, Fields.PrefixLength);
    }

    private ref Header Fields => ref MemoryMarshal.AsRef<Header>(_bytes);

    private Span<uint> Slots
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => MemoryMarshal.Cast<byte, uint>(_bytes.Slice(EmptyBytes(Fields.PrefixLength), Count * sizeof(uint)));
    }

    /// <summary>Returns the size of a page without entries.</summary>
    public static int EmptyBytes(int prefixLength) => HeaderBytes + ((prefixLength + 3) & ~3);

    /// <summary>Initializes a new page without entries.</summary>
    public void Initialize(bool isLeaf, ReadOnlySpan<byte> prefix)
    {
        Fields = new Header
        {
            Birth = pool.CurrentEpoch,
            EntriesStart = Bytes,
            UsedBytes = (ushort)EmptyBytes(prefix.Length),
            PrefixLength = checked((byte)prefix.Length),
            IsLeaf = isLeaf,
        };
        prefix.CopyTo(_bytes[HeaderBytes..]);
        pool.ContentBytes += UsedBytes;
    }

    /// <summary>Initializes a new page with the entries [from, to) of a list, which must fit.</summary>
    public void Initialize(bool isLeaf, EntryList entries, int from, int to)
    {
        Initialize(isLeaf, entries.PrefixOf(from, to));
        ref Header fields = ref Fields;
        fields.Count = (ushort)(to - from);
        Span<uint> slots = Slots;
        int at = Bytes;
        for (int i = from; i < to; i++)
        {
            ReadOnlySpan<byte> suffix = entries.Key(i)[fields.PrefixLength..], value = entries.Value(i);
            int longKeyNumber = entries.LongKeyNumber(i);
            at -= EntryBytes(suffix, longKeyNumber, value);
            slots[i - from] = WriteEntry(at, suffix, longKeyNumber, value);
        }
        int size = Bytes - at + (slots.Length * sizeof(uint));
        fields.EntriesStart = (ushort)at;
        fields.UsedBytes += (ushort)size;
        pool.ContentBytes += size;
        Invariant.Check(fields.UsedBytes <= Bytes);
    }

    /// <summary>Initializes a new page as a copy.</summary>
    public void CopyFrom(ReadOnlySpan<byte> original)
    {
        original.CopyTo(_bytes);
        Fields.Birth = pool.CurrentEpoch;
        pool.ContentBytes += UsedBytes;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> Value(int slot)
    {
        int at = (ushort)Slots[slot];
        return _bytes.Slice(at + LengthsBytes, _bytes[at]);
    }

    public Subtree Child(int slot) => MemoryMarshal.Read<Subtree>(Value(slot));

    public void SetChild(int slot, in Subtree child) => MemoryMarshal.Write(Value(slot), in child);

    /// <summary>Returns the part of a key after <see cref="Prefix"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> Suffix(int slot) => SuffixAt((ushort)Slots[slot]);

    /// <summary>Returns the number of an entry's long key, or <see cref="ShortKey"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int LongKeyNumber(int slot)
    {
        int at = (ushort)Slots[slot];
        return _bytes[at + 1] == LongKeyMark ? MemoryMarshal.Read<int>(AfterValue(at)) : ShortKey;
    }

    public void SetLongKeyNumber(int slot, int number) =>
        MemoryMarshal.Write(AfterValue((ushort)Slots[slot]), in number);

    public int KeyLength(int slot) => Fields.PrefixLength + Suffix(slot).Length;

    public bool HasKey(int slot, ReadOnlySpan<byte> key) =>
        key.StartsWith(Prefix) && key[Fields.PrefixLength..].SequenceEqual(Suffix(slot));

    /// <summary>Copies a key and returns its length.</summary>
    public int CopyKey(int slot, Span<byte> destination)
    {
        ReadOnlySpan<byte> prefix = Prefix, suffix = Suffix(slot);
        prefix.CopyTo(destination);
        suffix.CopyTo(destination[prefix.Length..]);
        return prefix.Length + suffix.Length;
    }

    /// <summary>Returns a key as an array that must not be modified. Long keys are not copied.</summary>
    public byte[] KeyToArray(int slot) =>
        LongKeyNumber(slot) is not ShortKey and var number ? pool.LongKey(number) : [.. Prefix, .. Suffix(slot)];

    /// <summary>Returns the first slot whose key is greater than or equal to the given key.</summary>
    public int LowerBound(ReadOnlySpan<byte> key, out bool isEqual)
    {
        isEqual = false;
        ReadOnlySpan<byte> prefix = Prefix;
        if (!key.StartsWith(prefix))
            return key.SequenceCompareTo(prefix) < 0 ? 0 : Count;
        ReadOnlySpan<byte> suffix = key[prefix.Length..];
        ReadOnlySpan<uint> slots = Slots;
        // A vectorized scan loads the slots in parallel, whereas a binary search waits for each cache line in turn.
        uint head = (uint)HeadOf(suffix) << 16;
        int low = CountBelow(slots, head), high = low;
        if (low < slots.Length && slots[low] <= (head | ushort.MaxValue))
            high += CountBelow(slots[low..], head | ushort.MaxValue);
        while (low < high)
        {
            int middle = (low + high) >> 1;
            int order = SuffixAt((ushort)slots[middle]).SequenceCompareTo(suffix);
            if (order == 0)
            {
                isEqual = true;
                return middle;
            }
            // The direction is unpredictable, so choose it without a branch.
            int isBelow = order >> 31;
            low += (middle + 1 - low) & isBelow;
            high += (middle - high) & ~isBelow;
        }
        return low;
    }

    /// <summary>Like <see cref="LowerBound"/>, but faster if the key belongs in or beside a given slot.</summary>
    public int LowerBoundNear(int slot, ReadOnlySpan<byte> key, out bool isEqual)
    {
        if (!key.StartsWith(Prefix))
            return LowerBound(key, out isEqual);
        ReadOnlySpan<byte> suffix = key[Fields.PrefixLength..];
        int side = slot < Count ? Math.Sign(suffix.SequenceCompareTo(Suffix(slot))) : -1, next = slot + side;
        isEqual = side == 0;
        return isEqual || (uint)next >= Count || Math.Sign(Suffix(next).SequenceCompareTo(suffix)) == side
            ? Math.Max(slot, next)
            : LowerBound(key, out isEqual);
    }

    /// <summary>Returns the slot of the child that covers a key.</summary>
    public int ChildOf(ReadOnlySpan<byte> key) => LowerBound(key, out bool isEqual) - (isEqual ? 0 : 1);

    /// <summary>Starts to load the header and the slots into the CPU cache. It does not read the page.</summary>
    public void PrefetchSlots()
    {
        for (int at = 0; at < TypicalSlotsEnd; at += CacheLineBytes)
            Prefetch(at);
    }

    /// <summary>Starts to load the entry that a search for a key probably compares first.</summary>
    public void PrefetchEntry(ReadOnlySpan<byte> key)
    {
        ReadOnlySpan<uint> slots = Slots;
        int slot = CountBelow(slots, (uint)HeadOf(key[Math.Min(key.Length, Fields.PrefixLength)..]) << 16);
        if (slot == slots.Length)
            return;
        int at = (ushort)slots[slot];
        Prefetch(at);
        Prefetch(Math.Min(at + (CacheLineBytes / 2), Bytes - 1));
    }

    /// <summary>Inserts an entry. Returns false if it does not fit or lacks the page's prefix.</summary>
    public bool TryInsert(int slot, ReadOnlySpan<byte> key, int longKeyNumber, ReadOnlySpan<byte> value)
    {
        if (!key.StartsWith(Prefix))
            return false;
        ref Header fields = ref Fields;
        ReadOnlySpan<byte> suffix = key[fields.PrefixLength..];
        int size = EntryBytes(suffix, longKeyNumber, value);
        int at = fields.EntriesStart - size;
        if (at < EmptyBytes(fields.PrefixLength) + ((fields.Count + 1) * sizeof(uint)))
            return false;
        uint written = WriteEntry(at, suffix, longKeyNumber, value);
        fields.EntriesStart = (ushort)at;
        fields.UsedBytes += (ushort)(size + sizeof(uint));
        pool.ContentBytes += size + sizeof(uint);
        fields.Count++;
        Span<uint> slots = Slots;
        slots[slot..^1].CopyTo(slots[(slot + 1)..]);
        slots[slot] = written;
        return true;
    }

    /// <summary>Removes an entry. The caller takes over its long key.</summary>
    public void RemoveAt(int slot)
    {
        ref Header fields = ref Fields;
        Span<uint> slots = Slots;
        int at = (ushort)slots[slot];
        int size = LengthsBytes + _bytes[at] + (_bytes[at + 1] == LongKeyMark ? sizeof(int) : _bytes[at + 1]);
        slots[(slot + 1)..].CopyTo(slots[slot..]);
        fields.UsedBytes -= (ushort)(size + sizeof(uint));
        pool.ContentBytes -= size + sizeof(uint);
        fields.Count--;
        if (at == fields.EntriesStart)
            fields.EntriesStart += (ushort)size;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int CountBelow(ReadOnlySpan<uint> slots, uint limit) =>
        (int)Math.Min((uint)slots.IndexOfAnyInRange(limit, uint.MaxValue), (uint)slots.Length);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int EntryBytes(ReadOnlySpan<byte> suffix, int longKeyNumber, ReadOnlySpan<byte> value) =>
        LengthsBytes + value.Length + (longKeyNumber == ShortKey ? suffix.Length : sizeof(int));

    // A prefetch never faults, so the page need not be pinned. .NET has no such instruction for most Arm CPUs.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private unsafe void Prefetch(int at)
    {
        if (Sse.IsSupported)
            Sse.Prefetch0(Unsafe.AsPointer(ref _bytes[at]));
    }

    // Returns the content of the entry's slot.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private uint WriteEntry(int at, ReadOnlySpan<byte> suffix, int longKeyNumber, ReadOnlySpan<byte> value)
    {
        Span<byte> entry = _bytes[at..], afterValue = entry[(LengthsBytes + value.Length)..];
        entry[0] = checked((byte)value.Length);
        entry[1] = longKeyNumber == ShortKey ? checked((byte)suffix.Length) : LongKeyMark;
        value.CopyTo(entry[LengthsBytes..]);
        if (longKeyNumber == ShortKey)
            suffix.CopyTo(afterValue);
        else
            MemoryMarshal.Write(afterValue, in longKeyNumber);
        return ((uint)HeadOf(suffix) << 16) | (uint)at;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int HeadOf(ReadOnlySpan<byte> suffix) =>
        suffix.Length > 1 ? (suffix[0] << 8) | suffix[1] : suffix.IsEmpty ? 0 : suffix[0] << 8;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<byte> AfterValue(int at) => _bytes[(at + LengthsBytes + _bytes[at])..];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> SuffixAt(int at) => _bytes[at + 1] == LongKeyMark
        ? LongSuffixAt(at)
        : _bytes.Slice(at + LengthsBytes + _bytes[at], _bytes[at + 1]);

    private ReadOnlySpan<byte> LongSuffixAt(int at) =>
        pool.LongKey(MemoryMarshal.Read<int>(AfterValue(at))).AsSpan(Fields.PrefixLength);

    private struct Header
    {
        public long Birth;
        public ushort Count;
        public ushort EntriesStart;
        public ushort UsedBytes;
        public byte PrefixLength;
        public bool IsLeaf;
    }
}
