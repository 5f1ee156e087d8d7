namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Builds a B+tree bottom-up from pairs in ascending key order. A full node is written and added to its parent, so only
/// one node per level is in memory. All leaves have the same depth.
/// </summary>
internal sealed class BoltTree(BoltPages pages)
{
    private readonly BoltNode _leaf = new(isLeaf: true);
    private readonly List<BoltNode> _branches = [];

    /// <summary>The total size of the keys and values.</summary>
    public long PairBytes { get; private set; }

    /// <summary>Adds a key-value pair.</summary>
    /// <exception cref="InvalidOperationException">
    /// The key is empty, too long or not greater than the previous key.
    /// </exception>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, uint flags = 0) =>
        Add(key, pages.IsCounting ? [] : value, value.Length, flags);

    /// <summary>Adds a pair by the size of its value. Valid only if pages are counted and not written.</summary>
    public void AddSize(ReadOnlySpan<byte> key, int valueBytes) => Add(key, [], valueBytes, 0);

    /// <summary>Writes the remaining nodes.</summary>
    /// <returns>The root page. The root of an empty tree is an empty leaf.</returns>
    public ulong Finish()
    {
        if (_branches.Count == 0)
            return _leaf.Write(pages);
        WriteLeaf();
        for (int level = 0; ; level++)
        {
            BoltNode node = _branches[level];
            ulong page = node.Write(pages);
            if (level == _branches.Count - 1)
                return page;
            AddChild(level + 1, node.FirstKey.Span, page);
        }
    }

    private void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, int valueBytes, uint flags)
    {
        Check(key);
        if (_leaf.IsFullFor(key.Length, valueBytes))
            WriteLeaf();
        _leaf.Add(flags, key, value, valueBytes);
        PairBytes += key.Length + valueBytes;
    }

    private void Check(ReadOnlySpan<byte> key)
    {
        if (key.Length is 0 or > BoltFormat.KeyBytesMax)
            throw new InvalidOperationException($"a key of {key.Length} bytes cannot be stored in a bbolt file");
        if (_leaf.Count > 0 && key.SequenceCompareTo(_leaf.LastKey.Span) <= 0)
            throw new InvalidOperationException("keys must come in ascending order");
    }

    private void WriteLeaf()
    {
        ulong page = _leaf.Write(pages);
        AddChild(0, _leaf.FirstKey.Span, page);
        _leaf.Clear();
    }

    private void AddChild(int level, ReadOnlySpan<byte> key, ulong child)
    {
        if (level == _branches.Count)
            _branches.Add(new BoltNode(isLeaf: false));
        BoltNode node = _branches[level];
        // A branch needs at least two children, however long the keys are, or the levels would never converge on one
        // root. A full branch is written only once it has three children, because its last child moves to the next
        // branch.
        if (node.Count >= 3 && !node.Fits(key.Length))
            WriteBranch(level, node);
        node.Add(key, child);
    }

    /// <summary>
    /// Writes a branch without its last child. That child starts the next branch, so that the final branch of a level
    /// also has two children.
    /// </summary>
    private void WriteBranch(int level, BoltNode node)
    {
        ulong page = node.Write(pages, withoutLast: true);
        AddChild(level + 1, node.FirstKey.Span, page);
        byte[] key = node.LastKey.ToArray();
        ulong child = node.LastChild;
        node.Clear();
        node.Add(key, child);
    }
}
