using System.Collections;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;

namespace EtcdNet.Client;

/// <summary>The entries of a prefix at one revision, by their whole keys and in key order. It never changes.</summary>
[SuppressMessage("Naming", "CA1710", Justification = "The type is a state, which can be read as a dictionary.")]
public sealed class PrefixState : IReadOnlyDictionary<Bytes, Entry>
{
    private readonly ImmutableSortedDictionary<Bytes, Entry> _entries;

    internal PrefixState(ImmutableSortedDictionary<Bytes, Entry> entries, long revision) =>
        (_entries, Revision) = (entries, revision);

    /// <summary>The revision at which the store had exactly these entries. Only a restore can lower it.</summary>
    public long Revision { get; }

    /// <inheritdoc/>
    public int Count => _entries.Count;

    /// <inheritdoc/>
    public IEnumerable<Bytes> Keys => _entries.Keys;

    /// <inheritdoc/>
    public IEnumerable<Entry> Values => _entries.Values;

    /// <inheritdoc/>
    public Entry this[Bytes key] => _entries[key];

    /// <inheritdoc/>
    public bool ContainsKey(Bytes key) => _entries.ContainsKey(key);

    /// <inheritdoc/>
    public bool TryGetValue(Bytes key, [MaybeNullWhen(false)] out Entry value) => _entries.TryGetValue(key, out value);

    /// <inheritdoc/>
    public IEnumerator<KeyValuePair<Bytes, Entry>> GetEnumerator() => _entries.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
