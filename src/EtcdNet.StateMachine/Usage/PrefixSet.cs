namespace EtcdNet.StateMachine.Usage;

/// <summary>Finds the prefixes that a key has. Prefixes may be nested. Immutable.</summary>
public sealed class PrefixSet
{
    private readonly byte[][] _prefixes;
    private readonly int[] _parents;

    /// <summary>Creates a set from distinct prefixes in ascending order.</summary>
    public PrefixSet(byte[][] prefixes)
    {
        _prefixes = prefixes;
        _parents = new int[prefixes.Length];
        for (int i = 0; i < prefixes.Length; i++)
        {
            Invariant.Check(i == 0 || prefixes[i - 1].AsSpan().SequenceCompareTo(prefixes[i]) < 0);
            _parents[i] = Enclosing(i - 1, prefixes[i]);
        }
    }

    /// <summary>The number of prefixes.</summary>
    public int Count => _prefixes.Length;

    /// <summary>Returns the prefix at an index.</summary>
    public ReadOnlySpan<byte> this[int index] => _prefixes[index];

    /// <summary>Returns the index of the longest prefix of a key, or -1.</summary>
    public int Innermost(ReadOnlySpan<byte> key)
    {
        int low = 0, high = _prefixes.Length;
        while (low < high)
        {
            int middle = (low + high) / 2;
            if (key.SequenceCompareTo(_prefixes[middle]) >= 0)
                low = middle + 1;
            else
                high = middle;
        }
        // Every prefix of the key is also a prefix of the last entry that does not sort after the key.
        return Enclosing(low - 1, key);
    }

    /// <summary>Returns the index of the next shorter prefix that encloses the given one, or -1.</summary>
    public int ParentOf(int index) => _parents[index];

    private int Enclosing(int index, ReadOnlySpan<byte> key)
    {
        while (index >= 0 && !key.StartsWith(this[index]))
            index = _parents[index];
        return index;
    }
}
