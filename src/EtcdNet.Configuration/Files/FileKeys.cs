namespace EtcdNet.Configuration.Files;

/// <summary>A YAML key, as spelled in the file, with its line and value.</summary>
internal sealed record FileKey(string Name, long Line, FileNode Value)
{
    /// <summary>
    /// Whether the key was merged from another mapping. Overriding such a key is normal and logs no warning.
    /// </summary>
    public bool IsMerged { get; init; }
}

/// <summary>
/// The keys of one mapping, with duplicates resolved as in etcd. Among identical keys the last one wins, and merged
/// keys (<c>&lt;&lt;</c>) count at the position of the merge. Among keys that differ only in case, the last in ordinal
/// order wins, so lower case beats upper case.
/// </summary>
internal sealed class FileKeys
{
    private readonly Dictionary<string, FileKey> bySpelling = new(StringComparer.Ordinal);
    private readonly List<(FileKey Key, FileKey By)> replaced = [];

    /// <summary>
    /// The keys to apply, in file order. Spellings of the same name are ordered so that the winner is last.
    /// </summary>
    public IEnumerable<FileKey> EffectiveKeys => Names.SelectMany(static spellings => spellings);

    /// <summary>All keys, including those with a null value and those that differ only in case.</summary>
    public IEnumerable<FileKey> All => bySpelling.Values;

    /// <summary>The explicit keys that are overridden, each with the key that overrides it.</summary>
    public IEnumerable<(FileKey Key, FileKey By)> Replaced =>
        replaced.Concat(Names.SelectMany(static spellings => spellings.SkipLast(1).Select(key => (Key: key, By: spellings.Last()))))
            .Where(static pair => !pair.Key.IsMerged);

    // The keys, grouped by case-insensitive name, with the winning spelling last in each group. Keys with a null value
    // are left out, so that they do not override other spellings.
    private IEnumerable<IEnumerable<FileKey>> Names =>
        bySpelling.Values.Where(static key => key.Value is not FileScalar { IsNull: true })
            .GroupBy(static key => key.Name, StringComparer.OrdinalIgnoreCase)
            .Select(static spellings => spellings.OrderBy(static key => key.Name, StringComparer.Ordinal));

    /// <summary>Adds the next key.</summary>
    public void Add(FileKey key)
    {
        if (bySpelling.TryGetValue(key.Name, out FileKey? earlier))
            replaced.Add((earlier, key));
        bySpelling[key.Name] = key;
    }

    /// <summary>Adds the keys of a merged mapping.</summary>
    public void Merge(FileKeys other)
    {
        foreach (FileKey key in other.bySpelling.Values)
            Add(key with { IsMerged = true });
    }
}
