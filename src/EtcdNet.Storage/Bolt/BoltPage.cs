using System.Buffers.Binary;

namespace EtcdNet.Storage.Bolt;

/// <summary>A B+tree node that was read from a bbolt file. Element positions are validated on access.</summary>
internal sealed class BoltPage
{
    private byte[] _buffer = [];
    private int _length;

    /// <summary>The page number, for error messages. It is 0 for an inline bucket.</summary>
    public ulong Id { get; private set; }

    /// <summary>The number of elements in the node.</summary>
    public int Count { get; private set; }

    /// <summary>Whether the node holds key-value pairs rather than child pages.</summary>
    public bool IsLeaf { get; private set; }

    /// <summary>
    /// Returns a buffer of the given size for the node's bytes. Growing the buffer preserves its contents.
    /// </summary>
    public Span<byte> Room(int bytes)
    {
        if (_buffer.Length < bytes)
            Array.Resize(ref _buffer, bytes);
        return _buffer.AsSpan(0, bytes);
    }

    /// <summary>Parses and validates the node that was read into <see cref="Room"/>.</summary>
    /// <param name="id">The expected page number.</param>
    /// <param name="length">The size in bytes, including overflow pages.</param>
    /// <exception cref="InvalidDataException">The bytes are not a valid node.</exception>
    public void Accept(ulong id, int length)
    {
        (Id, _length) = (id, length);
        if (length < BoltFormat.PageHeaderBytes)
            throw Damaged($"it has {length} bytes");
        ushort flags = BinaryPrimitives.ReadUInt16LittleEndian(_buffer.AsSpan(8));
        Count = BinaryPrimitives.ReadUInt16LittleEndian(_buffer.AsSpan(10));
        IsLeaf = flags == BoltFormat.LeafPage;
        if (BinaryPrimitives.ReadUInt64LittleEndian(_buffer) != id)
            throw Damaged($"it says that it is page {BinaryPrimitives.ReadUInt64LittleEndian(_buffer)}");
        if (!IsLeaf && (flags != BoltFormat.BranchPage || Count == 0))
            throw Damaged($"it is not a tree node (flags {flags:x}, {Count} elements)");
        CheckLayout();
    }

    /// <summary>Returns the key of an element.</summary>
    public ReadOnlyMemory<byte> Key(int index)
    {
        int element = Element(index);
        return IsLeaf
            ? Slice(element, I32(element + 4), I32(element + 8))
            : Slice(element, I32(element), I32(element + 4));
    }

    /// <summary>Returns the value of a leaf element.</summary>
    public ReadOnlyMemory<byte> Value(int index)
    {
        int element = Element(index);
        int keyBytes = I32(element + 8);
        return Slice(element, (long)I32(element + 4) + keyBytes, I32(element + 12));
    }

    /// <summary>Returns whether the value of a leaf element is a bucket.</summary>
    public bool IsBucket(int index) => (I32(Element(index)) & BoltFormat.BucketElement) != 0;

    /// <summary>Returns the child page of a branch element.</summary>
    public ulong Child(int index) => BinaryPrimitives.ReadUInt64LittleEndian(_buffer.AsSpan(Element(index) + 8));

    /// <summary>Creates a corruption error that names this page.</summary>
    public InvalidDataException Damaged(string what) => new($"the database is damaged: page {Id}: {what}");

    /// <summary>
    /// Detects a wrong element count or size. bbolt packs keys and values after the elements without gaps, so each
    /// position is predictable.
    /// </summary>
    private void CheckLayout()
    {
        long expected = Element(Count);
        for (int index = 0; index < Count && expected <= _length; index++)
        {
            int element = Element(index);
            int position = IsLeaf ? I32(element + 4) : I32(element);
            long bytes = IsLeaf ? (long)I32(element + 8) + I32(element + 12) : I32(element + 4);
            if (element + (long)position != expected || bytes < 0)
                throw Damaged($"element {index} of {Count} is not where it should be");
            expected += bytes;
        }
        if (expected > _length)
            throw Damaged($"{Count} elements do not fit into it");
    }

    private static int Element(int index) => BoltFormat.PageHeaderBytes + (BoltFormat.ElementBytes * index);

    private int I32(int at) => BinaryPrimitives.ReadInt32LittleEndian(_buffer.AsSpan(at));

    private ReadOnlyMemory<byte> Slice(int element, long position, int bytes)
    {
        long from = element + position;
        return position >= 0 && bytes >= 0 && from + bytes <= _length
            ? _buffer.AsMemory((int)from, bytes)
            : throw Damaged("an element lies outside of it");
    }
}
