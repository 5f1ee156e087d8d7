namespace EtcdNet.Storage.Bolt;

/// <summary>Accumulates the elements, keys and values of a B+tree node until it is written.</summary>
internal sealed class BoltNode(bool isLeaf)
{
    // A leaf grows beyond its pages while more than this fraction of them would be padding.
    private const int PaddingShare = 8;

    private readonly List<Element> _elements = [];
    private byte[] _data = new byte[BoltFormat.PageBytes];
    private int _dataBytes;

    public int Count => _elements.Count;

    /// <summary>The encoded size of the node, including the page header.</summary>
    public int Bytes { get; private set; } = BoltFormat.PageHeaderBytes;

    /// <summary>The lowest key.</summary>
    public ReadOnlyMemory<byte> FirstKey => _data.AsMemory(0, _elements[0].KeyBytes);

    /// <summary>The highest key.</summary>
    public ReadOnlyMemory<byte> LastKey
    {
        get
        {
            Element last = _elements[^1];
            return _data.AsMemory(last.Start, last.KeyBytes);
        }
    }

    /// <summary>The child page of the last element. Valid only for a branch.</summary>
    public ulong LastChild => _elements[^1].Child;

    /// <summary>Returns whether another child fits in a branch without an overflow page.</summary>
    public bool Fits(int keyBytes) => (long)Bytes + BoltFormat.ElementBytes + keyBytes <= BoltFormat.PageBytes;

    /// <summary>
    /// Returns whether a leaf should be written before another pair is added: the pair needs more pages, and the
    /// current pages are well filled. With one leaf per large value, up to half of the file would be padding.
    /// </summary>
    public bool IsFullFor(int keyBytes, int valueBytes)
    {
        int capacity = BoltPages.PagesOf(Bytes) * BoltFormat.PageBytes;
        int padding = capacity - Bytes;
        return (long)BoltFormat.ElementBytes + keyBytes + valueBytes > padding && padding <= capacity / PaddingShare;
    }

    /// <summary>Adds a pair to a leaf. If pages are only counted, the value may be empty whatever its size.</summary>
    public void Add(uint flags, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, int valueBytes) =>
        Append(new Element(_dataBytes, key.Length, valueBytes, flags, 0), key, value);

    /// <summary>Adds a child to a branch.</summary>
    public void Add(ReadOnlySpan<byte> key, ulong child) =>
        Append(new Element(_dataBytes, key.Length, 0, 0, child), key, []);

    public void Clear()
    {
        _elements.Clear();
        (_dataBytes, Bytes) = (0, BoltFormat.PageHeaderBytes);
    }

    /// <summary>Writes the node, optionally without its last element.</summary>
    /// <returns>The node's page number.</returns>
    public ulong Write(BoltPages pages, bool withoutLast = false)
    {
        int count = withoutLast ? Count - 1 : Count;
        int bytes = withoutLast ? BoltFormat.PageHeaderBytes + (BoltFormat.ElementBytes * count) + _elements[count].Start : Bytes;
        Span<byte> page = pages.Allocate(bytes, out ulong id);
        if (!pages.IsCounting)
            Fill(page, id, count);
        return id;
    }

    private void Append(Element element, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        Bytes = checked(Bytes + BoltFormat.ElementBytes + element.KeyBytes + element.ValueBytes);
        int end = _dataBytes + key.Length + value.Length;
        if (end > _data.Length)
            Array.Resize(ref _data, Math.Max(end, _data.Length + (_data.Length / 4)));
        key.CopyTo(_data.AsSpan(_dataBytes));
        value.CopyTo(_data.AsSpan(_dataBytes + key.Length));
        _dataBytes = end;
        _elements.Add(element);
    }

    private void Fill(Span<byte> page, ulong id, int count)
    {
        int overflow = (page.Length / BoltFormat.PageBytes) - 1;
        BoltFormat.WritePageHeader(page, id, isLeaf ? BoltFormat.LeafPage : BoltFormat.BranchPage, count, overflow);
        int data = BoltFormat.PageHeaderBytes + (BoltFormat.ElementBytes * count);
        for (int i = 0; i < count; i++)
        {
            Element element = _elements[i];
            int at = BoltFormat.PageHeaderBytes + (BoltFormat.ElementBytes * i);
            int position = data + element.Start - at;
            if (isLeaf)
                BoltFormat.WriteLeafElement(page[at..], element.Flags, position, element.KeyBytes, element.ValueBytes);
            else
                BoltFormat.WriteBranchElement(page[at..], position, element.KeyBytes, element.Child);
        }
        int end = count == Count ? _dataBytes : _elements[count].Start;
        _data.AsSpan(0, end).CopyTo(page[data..]);
    }

    private readonly record struct Element(int Start, int KeyBytes, int ValueBytes, uint Flags, ulong Child);
}
