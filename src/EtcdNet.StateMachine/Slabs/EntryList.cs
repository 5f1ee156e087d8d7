using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Slabs;

/// <summary>Holds copies of entries, in key order, while they move between pages.</summary>
internal sealed class EntryList(PagePool pool)
{
    // Entry i occupies _bytes from _entries[i].Start to _entries[i + 1].Start: its value, and then a short key.
    private Entry[] _entries = new Entry[4];
    private byte[] _bytes = [];

    public int Count { get; private set; }

    public void Clear() => Count = 0;

    public int LongKeyNumber(int index) => _entries[index].LongKeyNumber;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> Value(int index) => _bytes.AsSpan(_entries[index].Start, _entries[index].ValueLength);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> Key(int index) => LongKeyNumber(index) == Page.ShortKey
        ? _bytes.AsSpan((_entries[index].Start + _entries[index].ValueLength).._entries[index + 1].Start)
        : pool.LongKey(LongKeyNumber(index));

    /// <summary>Appends an entry whose key is given in two parts.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> suffix, int longKeyNumber, ReadOnlySpan<byte> value)
    {
        if (Count + 1 == _entries.Length)
            Array.Resize(ref _entries, 2 * _entries.Length);
        ref Entry entry = ref _entries[Count++];
        (entry.ValueLength, entry.LongKeyNumber) = (value.Length, longKeyNumber);
        bool isShort = longKeyNumber == Page.ShortKey;
        int end = entry.Start + value.Length + (isShort ? prefix.Length + suffix.Length : 0);
        if (end > _bytes.Length)
            Array.Resize(ref _bytes, 2 * end);
        value.CopyTo(_bytes.AsSpan(entry.Start));
        if (isShort)
        {
            prefix.CopyTo(_bytes.AsSpan(entry.Start + value.Length));
            suffix.CopyTo(_bytes.AsSpan(end - suffix.Length));
        }
        _entries[Count] = new Entry { Start = end, ShortKeysBefore = entry.ShortKeysBefore + (isShort ? 1 : 0) };
    }

    /// <summary>Appends the entries in the slots [from, to) of a page.</summary>
    public void Add(Page page, int from, int to)
    {
        ReadOnlySpan<byte> prefix = page.Prefix;
        for (int slot = from; slot < to; slot++)
            Add(prefix, page.Suffix(slot), page.LongKeyNumber(slot), page.Value(slot));
    }

    /// <summary>Returns the prefix of a page with the entries [from, to).</summary>
    public ReadOnlySpan<byte> PrefixOf(int from, int to)
    {
        if (from == to)
            return [];
        ReadOnlySpan<byte> first = Key(from);
        return first[..first[..Math.Min(first.Length, Page.KeyBytesMax)].CommonPrefixLength(Key(to - 1))];
    }

    /// <summary>Returns the size of a page with the entries [from, to).</summary>
    public int PageBytesOf(int from, int to)
    {
        int prefix = PrefixOf(from, to).Length;
        int shortKeys = _entries[to].ShortKeysBefore - _entries[from].ShortKeysBefore;
        return Page.EmptyBytes(prefix) + ((to - from) * Page.EntryOverheadBytes)
            + (_entries[to].Start - _entries[from].Start) - (shortKeys * prefix)
            + ((to - from - shortKeys) * sizeof(int));
    }

    /// <summary>Returns the index that divides at least two entries into two pages of similar size.</summary>
    public int MiddleOf(int from, int to)
    {
        int low = from + 1, high = to - 1;
        while (low < high)
        {
            int middle = (low + high) >> 1;
            if (PageBytesOf(from, middle) < PageBytesOf(middle, to))
                low = middle + 1;
            else
                high = middle;
        }
        // One more entry can make a page much larger by shortening its prefix, so the previous index may be better.
        return low > from + 1 && PageBytesOf(low - 1, to) < PageBytesOf(from, low) ? low - 1 : low;
    }

    private struct Entry
    {
        public int Start;
        public int ValueLength;
        public int LongKeyNumber;
        public int ShortKeysBefore;
    }
}
