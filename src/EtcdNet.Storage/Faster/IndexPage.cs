using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// A part of the <see cref="RecordIndex"/>: a hash table of fixed size with linear probing. A slot is filled once, so any thread may search while the writer adds.
/// </summary>
internal sealed class IndexPage
{
    /// <summary>With so many records it is full.</summary>
    internal const int CountMax = (1 << SlotBits) * 4 / 5;

    private const int SlotBits = 12;
    private const int LastSlot = (1 << SlotBits) - 1;

    private Slots _slots;

    /// <summary>How many of the lowest bits all its hashes share. Writer only.</summary>
    internal int Depth { get; private set; }

    /// <summary>Filled slots. Writer only.</summary>
    internal int Count { get; private set; }

    /// <summary>Empties it. Who is still searching it finds nonsense, and has to notice.</summary>
    internal void Reset(int depth)
    {
        _slots[..].Clear();
        (Depth, Count) = (depth, 0);
    }

    /// <summary>The newest record below an address whose hash has the same bits under a mask; address 0 for none.</summary>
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

    /// <summary>How many of its records are at an address or behind it.</summary>
    internal int CountFrom(long address)
    {
        int count = 0;
        foreach (ref Slot slot in _slots)
            count += slot.IsFilled && slot.Place.Address >= address ? 1 : 0;
        return count;
    }

    /// <summary>Adds those to one of two pages, by the first bit that they do not share.</summary>
    internal void CopyFrom(long address, IndexPage withoutBit, IndexPage withBit)
    {
        foreach (ref Slot slot in _slots)
        {
            if (slot.IsFilled && slot.Place.Address >= address)
                ((slot.Hash >> Depth & 1) == 0 ? withoutBit : withBit).Add(slot.Hash, slot.Place);
        }
    }

    // By the bits that linked records share, so that one search meets them all.
    private static int HomeOf(ulong hash) => (int)((hash & RecordLinks.MaskMin) * 0x9E3779B97F4A7C15 >> (64 - SlotBits));

    [InlineArray(1 << SlotBits)]
    private struct Slots
    {
        private Slot _first;
    }

    /// <summary>12 bytes: 40 bits of hash, and in units of 8 bytes 45 bits of address and 11 of length.</summary>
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
