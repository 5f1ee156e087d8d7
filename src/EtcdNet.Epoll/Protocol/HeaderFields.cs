using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// A header dictionary that keeps fields in arrival order. It uses linear search, which is faster than hashing here: a
/// call has few headers, and their names usually match by reference.
/// </summary>
internal sealed class HeaderFields : IHeaderDictionary
{
    /// <summary>The number of fields up to which <see cref="Append"/> searches for duplicates one by one.</summary>
    private const int SearchedMax = 16;

    /// <summary>
    /// The maximum total size of cookie fields that are joined into one value. Larger cookies stay separate, because a
    /// few bytes of HPACK can refer to a large cookie many times and must not cause a large copy.
    /// </summary>
    private const int JoinedCookiesMax = 8 << 10;

    private List<KeyValuePair<string, string>>? _deferred;
    private KeyValuePair<string, StringValues>[] _fields = []; // most responses have none
    private ulong _nameBits; // rules out absent names quickly

    public int Count { get; private set; }

    /// <summary>True once the headers have been sent.</summary>
    public bool IsReadOnly { get; set; }

    /// <summary>Whether the fields may have changed. Every mutation sets it, and the owner clears it.</summary>
    public bool HasChanged { get; set; }

    /// <summary>All fields, without a copy.</summary>
    public ReadOnlySpan<KeyValuePair<string, StringValues>> Fields => _fields.AsSpan(0, Count);

    public ICollection<string> Keys => [.. this.Select(static one => one.Key)];

    public ICollection<StringValues> Values => [.. this.Select(static one => one.Value)];

    public long? ContentLength
    {
        get => long.TryParse(this[HeaderNames.ContentLength].ToString(), NumberStyles.None, CultureInfo.InvariantCulture, out long length) ? length : null;
        set => this[HeaderNames.ContentLength] = value?.ToString(CultureInfo.InvariantCulture);
    }

    public StringValues this[string key]
    {
        get => Find(key) is var at && at >= 0 ? _fields[at].Value : StringValues.Empty;
        set => Set(key, value);
    }

    /// <summary>
    /// Adds a received field. If its name is already present, or there are already <c>SearchedMax</c> fields, it
    /// is deferred and becomes visible only after <see cref="Combine"/>.
    /// </summary>
    public void Append(string name, string value)
    {
        HasChanged = true;
        if (Count < SearchedMax && Find(name) < 0)
            Insert(name, value);
        else
            (_deferred ??= []).Add(new(name, value));
    }

    /// <summary>Adds the fields that <see cref="Append"/> has deferred, in linear time.</summary>
    public void Combine()
    {
        if (_deferred is not { } deferred)
            return;
        _deferred = null;
        IEnumerable<KeyValuePair<string, string>> first =
            _fields.Take(Count).Select(static field => KeyValuePair.Create(field.Key, field.Value.ToString()));
        ILookup<string, string> byName = first.Concat(deferred)
            .ToLookup(static field => field.Key, static field => field.Value, StringComparer.OrdinalIgnoreCase);
        Count = 0;
        foreach (IGrouping<string, string> values in byName)
        {
            // Cookie fields are joined with "; " (RFC 9113, section 8.2.3).
            string[] all = [.. values];
            bool joins = FieldRules.Is(values.Key, HeaderNames.Cookie)
                && all.Sum(static value => value.Length) <= JoinedCookiesMax;
            Insert(values.Key, joins ? new StringValues(string.Join("; ", all)) : new StringValues(all));
        }
    }

    public void Add(string key, StringValues value)
    {
        BeginChange();
        if (Find(key) >= 0)
            throw new ArgumentException($"the header {key} already exists", nameof(key));
        Set(key, value);
    }

    public void Add(KeyValuePair<string, StringValues> item) => Add(item.Key, item.Value);

    public bool Remove(string key)
    {
        BeginChange();
        int at = Find(key);
        if (at < 0)
            return false;
        Count--;
        Array.Copy(_fields, at + 1, _fields, at, Count - at);
        _fields[Count] = default;
        return true;
    }

    public bool Remove(KeyValuePair<string, StringValues> item) => Contains(item) && Remove(item.Key);

    public void Clear()
    {
        BeginChange();
        Array.Clear(_fields, 0, Count);
        (Count, _nameBits) = (0, 0);
    }

    /// <summary>Removes all fields and the read-only flag, for reuse by the next request.</summary>
    public void Reset()
    {
        IsReadOnly = false;
        _deferred = null;
        if (_nameBits != 0)
            Clear();
    }

    public bool TryGetValue(string key, [MaybeNullWhen(false)] out StringValues value)
    {
        int at = Find(key);
        value = at >= 0 ? _fields[at].Value : default;
        return at >= 0;
    }

    public bool ContainsKey(string key) => Find(key) >= 0;

    public bool Contains(KeyValuePair<string, StringValues> item) => TryGetValue(item.Key, out StringValues value) && value == item.Value;

    public void CopyTo(KeyValuePair<string, StringValues>[] array, int arrayIndex) => Array.Copy(_fields, 0, array, arrayIndex, Count);

    public IEnumerator<KeyValuePair<string, StringValues>> GetEnumerator() => _fields.Take(Count).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    // The length alone would not tell content-type from grpc-timeout. Field names are ASCII, so the mask ignores case.
    private static ulong BitOf(string name) => 1UL << (name.Length == 0 ? 0 : name.Length + (name[^1] & 0x1f));

    private int Find(string name)
    {
        if ((_nameBits & BitOf(name)) == 0)
            return -1;
        for (int at = 0; at < Count; at++)
        {
            string key = _fields[at].Key;
            if (key.Length == name.Length && key.Equals(name, StringComparison.OrdinalIgnoreCase))
                return at;
        }
        return -1;
    }

    private void Set(string key, StringValues value)
    {
        BeginChange();
        foreach (string? one in value)
        {
            if (!FieldRules.IsValidValue(one))
                throw new InvalidOperationException($"the header {key} has a control character");
        }
        int at = Find(key);
        if (value.Count == 0)
            Remove(key);
        else if (at >= 0)
            _fields[at] = new(_fields[at].Key, value);
        else
            Insert(key, value);
    }

    private void Insert(string name, StringValues value)
    {
        if (Count == _fields.Length)
            Array.Resize(ref _fields, Math.Max(8, Count * 2));
        _nameBits |= BitOf(name);
        _fields[Count++] = new(name, value);
    }

    private void BeginChange()
    {
        if (IsReadOnly)
            throw new InvalidOperationException("the headers have been sent");
        HasChanged = true;
    }
}
