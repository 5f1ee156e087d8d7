using System.Buffers.Binary;

namespace EtcdNet.Transport.Connections.Http2;

/// <summary>
/// Caches the header strings that a client sends as literals with every request, usually the path. A string that was
/// seen twice is not decoded or allocated again.
/// </summary>
internal sealed class HeaderStringCache
{
    private const int SlotCount = 8;
    private const int LengthMax = 64;

    private readonly Slot[] _slots = new Slot[SlotCount];
    private uint _added;

    /// <summary>Returns the cached string for the encoded bytes, or null.</summary>
    public string? Find(ReadOnlySpan<byte> encoded, bool isHuffman)
    {
        (int first, int second) = PlacesOf(PrintOf(encoded));
        return _slots[first].TextOf(encoded, isHuffman) ?? _slots[second].TextOf(encoded, isHuffman);
    }

    /// <summary>Records a string that was not in the cache.</summary>
    public void Add(ReadOnlySpan<byte> encoded, bool isHuffman, string text)
    {
        if (encoded.Length is 0 or > LengthMax)
            return;
        ulong print = PrintOf(encoded);
        (int first, int second) = PlacesOf(print);
        // Vary the choice between the two slots, so that two alternating strings do not keep evicting each other.
        bool takesFirst = _slots[first].LastPrint == print || (_slots[second].LastPrint != print && _slots[first].Text is null && ++_added % 3 != 0);
        ref Slot slot = ref _slots[takesFirst ? first : second];
        // Cache a string only on its second use, because many values, such as timeouts, never repeat.
        if (slot.LastPrint == print)
            (slot.Encoded, slot.Text, slot.IsHuffman) = (encoded.ToArray(), text, isHuffman);
        slot.LastPrint = print;
    }

    private static (int First, int Second) PlacesOf(ulong print)
    {
        ulong mixed = print * 0x9E3779B97F4A7C15;
        int first = (int)(mixed >> 61);
        return (first, (first + 1 + (int)((mixed >> 32) % (SlotCount - 1))) % SlotCount);
    }

    private static ulong PrintOf(ReadOnlySpan<byte> encoded)
    {
        ulong print = (ulong)encoded.Length;
        if (encoded.Length >= sizeof(ulong))
            print ^= BinaryPrimitives.ReadUInt64LittleEndian(encoded) ^ (BinaryPrimitives.ReadUInt64LittleEndian(encoded[^sizeof(ulong)..]) * 31);
        else
            foreach (byte one in encoded)
                print = (print * 31) + one;
        return print;
    }

    private struct Slot
    {
        public ulong LastPrint;
        public byte[]? Encoded;
        public string? Text;
        public bool IsHuffman;

        public readonly string? TextOf(ReadOnlySpan<byte> encoded, bool isHuffman) =>
            Text is not null && IsHuffman == isHuffman && encoded.SequenceEqual(Encoded) ? Text : null;
    }
}
