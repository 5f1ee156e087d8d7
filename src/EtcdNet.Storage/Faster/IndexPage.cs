using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// One page of the <see cref="RecordIndex"/>: a fixed-size hash table with linear probing. Each slot is written only
/// once, so any thread may search while the writer adds.
/// </summary>
internal sealed class IndexPage
{
    /// <summary>The number of records at which the page counts as full.</summary>
    internal const int CountMax = (1 << SlotBits) * 4 / 5;

    private const int SlotBits = 12;
    private const int LastSlot = (1 << SlotBits) - 1;

    private Slots _slots;

    /// <summary>The number of low bits that all hashes in this page share. Writer thread only.</summary>
    internal int Depth { get; private set; }

    /// <summary>Filled slots. Writer thread only.</summary>
    internal int Count { get; private set; }

    /// <summary>
    /// Clears the page for reuse. Concurrent searches return garbage, so readers must detect the reuse and retry.
    /// </summary>
    internal void Reset(int depth)
    {
        _slots[..].Clear();
        (Depth, Count) = (depth, 0);
    }

    /// <summary>
    /// Returns the newest record that lies below an address and whose hash equals the given one in the bits of the
    /// mask. The result has address 0 if there is no match.
    /// </summary>
    internal RecordPlace Find(ulong hash, ulong mask, long below)
    {
        Span<Slot> slots = _slots;
        RecordPlace newest = default;
        for (int at = HomeOf(hash); slots[at].IsFilled; at = (at + 1) & LastSlot)
        {
            if (((slots[at].Hash ^ hash) & mask) == 0 && slots[at].Place is var place && place.Address < below && place.Address > newest.Address)
                newest = place;
        }
        return newest;
    }

    /// <summary>Adds a record to a page that is not full.</summary>
    internal void Add(ulong hash, RecordPlace place)
    {
        int at = HomeOf(hash);
        while (_slots[at].IsFilled)
            at = (at + 1) & LastSlot;
        _slots[at].Fill(hash, place);
        Count++;
    }

    /// <summary>Counts the records at or after an address.</summary>
    internal int CountFrom(long address)
    {
        int count = 0;
        foreach (ref Slot slot in _slots)
            count += slot.IsFilled && slot.Place.Address >= address ? 1 : 0;
        return count;
    }

    /// <summary>
    /// Copies the records at or after an address into two pages. Hash bit number <see cref="Depth"/> selects the page.
    /// </summary>
    internal void CopyFrom(long address, IndexPage withoutBit, IndexPage withBit)
    {
        foreach (ref Slot slot in _slots)
        {
            if (slot.IsFilled && slot.Place.Address >= address)
                ((slot.Hash >> Depth & 1) == 0 ? withoutBit : withBit).Add(slot.Hash, slot.Place);
        }
    }

    // Returns the first slot to probe. It uses only the hash bits that all records of a chain share (see RecordLinks),
    // so that one probe sequence finds them all.
    private static int HomeOf(ulong hash) => (int)((hash & RecordLinks.MaskMin) * 0x9E3779B97F4A7C15 >> (64 - SlotBits));

    [InlineArray(1 << SlotBits)]
    private struct Slots
    {
        private Slot _first;
    }

    /// <summary>
    /// A 12-byte slot: 40 bits of hash, 45 bits of address and 11 bits of length. Address and length are in units of 8
    /// bytes.
    /// </summary>
    [StructLayout(LayoutKind.Sequential, Pack = 4)]
    private struct Slot
    {
        private const int LengthBits = 11;
        private const int LowHashBits = 19;
        private const ulong LowHashMask = (1 << LowHashBits) - 1;

        private uint _highHashAndLength; // written last, and never 0
        private ulong _addressAndLowHash;

        public bool IsFilled => Volatile.Read(ref _highHashAndLength) != 0;

        public readonly ulong Hash => (ulong)(_highHashAndLength >> LengthBits) << LowHashBits | (_addressAndLowHash & LowHashMask);

        public readonly RecordPlace Place => new((long)(_addressAndLowHash >> LowHashBits) * 8, (int)(_highHashAndLength & ((1 << LengthBits) - 1)) * 8);

        public void Fill(ulong hash, RecordPlace place)
        {
            _addressAndLowHash = (ulong)place.Address / 8 << LowHashBits | (hash & LowHashMask);
            Volatile.Write(ref _highHashAndLength, (uint)(hash >> LowHashBits) << LengthBits | (uint)Math.Min(place.Bytes, RecordPlace.BytesMax) / 8);
        }
    }
}
