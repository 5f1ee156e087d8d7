namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>The HPACK indexes of one direction of a connection (RFC 7541, section 2.3).</summary>
internal sealed class HpackTable
{
    public const int SizeMax = 4096;
    private const int StaticCount = 61;

    private static readonly Field[] s_static =
    [
        .. """
        :authority|:method=GET|:method=POST|:path=/|:path=/index.html|:scheme=http|:scheme=https|:status=200
        :status=204|:status=206|:status=304|:status=400|:status=404|:status=500|accept-charset
        accept-encoding=gzip, deflate|accept-language|accept-ranges|accept|access-control-allow-origin|age|allow
        authorization|cache-control|content-disposition|content-encoding|content-language|content-length
        content-location|content-range|content-type|cookie|date|etag|expect|expires|from|host|if-match
        if-modified-since|if-none-match|if-range|if-unmodified-since|last-modified|link|location|max-forwards
        proxy-authenticate|proxy-authorization|range|referer|refresh|retry-after|server|set-cookie
        strict-transport-security|transfer-encoding|user-agent|vary|via|www-authenticate
        """.Split('|', '\n').Select(static entry => $"{entry}=".Split('='))
            .Select(static parts => new Field(parts[0], parts[1])),
    ];

    private readonly List<Field> _entries = [.. s_static];
    private int _size;
    private int _limit = SizeMax;

    public Field this[int index] => _entries[index - 1];

    /// <summary>Returns the index of a field, or 0.</summary>
    public int IndexOf(Field field) => _entries.IndexOf(field) + 1;

    /// <summary>Returns the highest index with a name, which prefers the dynamic table, or 0.</summary>
    public int IndexOf(string name) => _entries.FindLastIndex(entry => entry.Name == name) + 1;

    public void Add(Field field)
    {
        _entries.Insert(StaticCount, field);
        _size += field.Size;
        Resize(_limit);
    }

    public void Resize(int limit)
    {
        for (_limit = limit; _size > limit; _entries.RemoveAt(_entries.Count - 1))
            _size -= _entries[^1].Size;
    }
}
