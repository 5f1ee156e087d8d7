using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Slabs;

/// <summary>
/// Owns the pages of copy-on-write trees, and the keys that are too long for a page. Both are called blocks, and long
/// keys have negative numbers. One thread writes. A block that it has retired is freed as soon as no epoch that
/// contains it has readers, so a stalled reader retains at most the blocks of its own epoch.
/// </summary>
/// <remarks>
/// However briefly a reader stays in its epoch, the operating system can suspend it there, and each such reader could
/// retain another copy of the trees. Only one epoch may therefore retain any amount. If all others together retain more
/// than a quarter of the trees' size, the writer waits for their readers.
/// </remarks>
internal sealed class PagePool
{
    // The array's header and the entries in the tables below.
    private const int LongKeyOverheadBytes = 56;

    private const int RetainedShare = 4;
    private const long RetainedBytesMin = 4 << 20;

    private readonly List<int> _retired = [];
    private readonly List<Epoch> _held = [];
    private readonly List<long> _longKeyBirths = [];
    private readonly Stack<int> _freeLongKeys = new();
    private readonly bool _countsAccesses = PageAccesses.AreCounted;
    private volatile byte[]?[] _longKeys = new byte[1][];
    private long _pageBytes;
    private long _longKeyBytes;

    public SlabAllocator Slabs { get; } = new();

    /// <summary>The epoch that is being written. Only pages that were created in it may be modified.</summary>
    public long CurrentEpoch { get; private set; } = 1;

    /// <summary>The size of the blocks that the writer's trees use.</summary>
    public long UsedBytes => _pageBytes + _longKeyBytes;

    /// <summary>Like <see cref="UsedBytes"/>, plus the free pages and those that only readers use.</summary>
    public long AllocatedBytes => Slabs.Bytes + _longKeyBytes;

    /// <summary>The sum of <see cref="Page.UsedBytes"/> over the pages of the writer's trees.</summary>
    public long ContentBytes { get; set; }

    /// <summary>The size that new trees with the same entries would have if their pages were two thirds full.</summary>
    public long CopyBytes => (ContentBytes * 3 / 2) + _longKeyBytes;

    /// <summary>Whether an old epoch still had readers at the last <see cref="EndEpoch"/>.</summary>
    public bool RetainsBlocks => _held.Count > 0;

    /// <summary>Optionally returns an existing immutable array with the same bytes as a new long key.</summary>
    public Func<ReadOnlySpan<byte>, byte[]?>? FindSharedKey { get; set; }

    /// <summary>The number of blocks that cannot be freed before the next <see cref="EndEpoch"/>.</summary>
    public int RetiredCount => _retired.Count;

    /// <summary>Called each time that the writer has to wait for readers, for tests.</summary>
    public Action? Waiting { get; set; }

    public Page this[int number]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get
        {
            if (_countsAccesses)
                PageAccesses.Add();
            return new Page(this, Slabs[number]);
        }
    }

    /// <summary>Returns a long key. The array must not be modified, and may be retained.</summary>
    public byte[] LongKey(int number) => _longKeys[~number] ?? throw new InvariantException("a freed key was read");

    /// <summary>Returns the number of a page that the caller must initialize.</summary>
    public int AddPage()
    {
        _pageBytes += Page.Bytes;
        return Slabs.Allocate();
    }

    /// <summary>Stores a long key and returns its number, or returns <see cref="Page.ShortKey"/>.</summary>
    public int AddIfLong(ReadOnlySpan<byte> key)
    {
        if (key.Length <= Page.KeyBytesMax)
            return Page.ShortKey;
        if (!_freeLongKeys.TryPop(out int slot))
        {
            slot = _longKeyBirths.Count;
            _longKeyBirths.Add(0);
            if (slot == _longKeys.Length)
                _longKeys = [.. _longKeys, .. new byte[slot][]];
        }
        (_longKeys[slot], _longKeyBirths[slot]) = (FindSharedKey?.Invoke(key) ?? key.ToArray(), CurrentEpoch);
        _longKeyBytes += key.Length + LongKeyOverheadBytes;
        return ~slot;
    }

    /// <summary>Releases a block that the writer's trees no longer refer to.</summary>
    public void Retire(int block)
    {
        if (block < 0)
            _longKeyBytes -= BytesOf(block);
        else
            (_pageBytes, ContentBytes) = (_pageBytes - Page.Bytes, ContentBytes - this[block].UsedBytes);
        if (BirthOf(block) == CurrentEpoch)
            Free(block);
        else
            _retired.Add(block);
    }

    /// <summary>Makes all pages immutable and frees what readers can no longer reach.</summary>
    /// <param name="replaced">The previously published epoch, which new readers can no longer obtain.</param>
    public void EndEpoch(Epoch replaced)
    {
        CurrentEpoch++;
        ReleaseUnreadEpochs();
        if (replaced.HasReaders)
        {
            replaced.Retained = [];
            _held.Add(replaced);
        }
        Release(_retired, _held.Count > 0 ? _held[^1] : null);
        _retired.Clear();
        for (var spin = default(SpinWait); _held.Count > 1 && RetainsTooMuch(); ReleaseUnreadEpochs())
        {
            Waiting?.Invoke();
            spin.SpinOnce();
        }
    }

    private bool RetainsTooMuch()
    {
        long sum = 0, largest = 0;
        foreach (Epoch epoch in _held)
            (sum, largest) = (sum + epoch.RetainedBytes, Math.Max(largest, epoch.RetainedBytes));
        return sum - largest > Math.Max(RetainedBytesMin, UsedBytes / RetainedShare);
    }

    private void ReleaseUnreadEpochs()
    {
        for (int i = _held.Count - 1; i >= 0; i--)
        {
            if (_held[i].HasReaders)
                continue;
            Release(_held[i].Retained!, i > 0 ? _held[i - 1] : null);
            _held.RemoveAt(i);
        }
    }

    // The blocks were retired after the older epoch, so it contains exactly those that already existed in it.
    private void Release(List<int> blocks, Epoch? older)
    {
        foreach (int block in blocks)
        {
            if (older is null || BirthOf(block) > older.Number)
            {
                Free(block);
                continue;
            }
            older.Retained!.Add(block);
            older.RetainedBytes += BytesOf(block);
        }
    }

    private int BytesOf(int block) => block < 0 ? LongKey(block).Length + LongKeyOverheadBytes : Page.Bytes;

    private long BirthOf(int block) => block < 0 ? _longKeyBirths[~block] : this[block].Birth;

    private void Free(int block)
    {
        if (block >= 0)
        {
            Slabs.Free(block);
            return;
        }
        _longKeys[~block] = null;
        _freeLongKeys.Push(~block);
    }
}
