using System.Numerics;

namespace EtcdNet.StateMachine.Slabs;

/// <summary>
/// Hands out numbered pages from slabs, which are byte arrays that the garbage collector neither traces nor moves. It
/// always chooses the lowest free page, so that the last slabs become empty and can return to the heap. One thread
/// allocates, and any thread may access a page that is in use.
/// </summary>
internal sealed class SlabAllocator
{
    /// <summary>Marks a freed page. Its header then names a future epoch, which readers reject.</summary>
    public const byte Poison = 0x7F;

    private const int SlabBits = 6;
    private const int SlabPages = 1 << SlabBits;

    // Most stores are small, so the first slab is an ordinary small array.
    private const int FirstSlabPages = 16;

    // The free pages to keep in addition to an eighth of the used ones, so that a steady load allocates no slabs.
    private const int SparePages = 512;

    // Overwriting whole pages takes 2% of a put's CPU time. Tests do it to also find spans that outlive their epoch.
    private readonly int _poisonedBytes =
        AppContext.TryGetSwitch("EtcdNet.PoisonWholePages", out bool isOn) && isOn ? Page.Bytes : Page.HeaderBytes;

    private volatile byte[][] _slabs = [new byte[FirstSlabPages * Page.Bytes]];
    private ulong[] _freeMasks = [(1UL << FirstSlabPages) - 1];
    private int _slabCount = 1;
    private int _fullSlabs;
    private int _usedPages;

    /// <summary>The size of all slabs.</summary>
    public long Bytes => (FirstSlabPages + ((_slabCount - 1L) * SlabPages)) * Page.Bytes;

    /// <summary>Whether so many pages are free that slabs should return to the heap.</summary>
    public bool IsSparse => (_slabCount - 1) * SlabPages > PageLimit;

    /// <summary>The number from which pages keep unneeded slabs alive.</summary>
    public int PageLimit => _usedPages + (_usedPages / 8) + SparePages;

    public Span<byte> this[int page] =>
        _slabs[page >> SlabBits].AsSpan((page & (SlabPages - 1)) * Page.Bytes, Page.Bytes);

    /// <summary>Returns the number of a page with undefined content.</summary>
    public int Allocate()
    {
        int skipped = _freeMasks.AsSpan(_fullSlabs.._slabCount).IndexOfAnyExcept(0UL);
        _fullSlabs = skipped < 0 ? AddSlab() : _fullSlabs + skipped;
        int bit = BitOperations.TrailingZeroCount(_freeMasks[_fullSlabs]);
        _freeMasks[_fullSlabs] &= ~(1UL << bit);
        _usedPages++;
        return checked(_fullSlabs * SlabPages) + bit;
    }

    /// <summary>Frees a page that no reader can reach.</summary>
    public void Free(int page)
    {
        (int slab, ulong bit) = (page >> SlabBits, 1UL << (page & (SlabPages - 1)));
        Invariant.Check((_freeMasks[slab] & bit) == 0);
        this[page][.._poisonedBytes].Fill(Poison);
        _freeMasks[slab] |= bit;
        _fullSlabs = Math.Min(_fullSlabs, slab);
        _usedPages--;
        while (IsSparse && _freeMasks[_slabCount - 1] == ulong.MaxValue)
            _slabs[--_slabCount] = [];
    }

    private int AddSlab()
    {
        if (_slabCount == _freeMasks.Length)
        {
            Array.Resize(ref _freeMasks, 2 * _slabCount);
            _slabs = [.. _slabs, .. new byte[_slabCount][]];
        }
        _slabs[_slabCount] = GC.AllocateArray<byte>(SlabPages * Page.Bytes, pinned: true);
        _freeMasks[_slabCount] = ulong.MaxValue;
        return _slabCount++;
    }
}
