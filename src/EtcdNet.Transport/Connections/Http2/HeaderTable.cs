using Microsoft.Net.Http.Headers;

namespace EtcdNet.Transport.Connections.Http2;

/// <summary>An entry of the HPACK table. It is validated once, however often a client refers to it.</summary>
internal sealed record HeaderField(string Name, string Value, bool HasValidName = true, bool HasValidValue = true)
{
    /// <summary>The size of the field as HPACK counts it (RFC 7541, section 4.1).</summary>
    public int Size => Name.Length + Value.Length + 32;
}

/// <summary>
/// The HPACK index space of a connection: the static table, followed by the dynamic table with the newest entry first.
/// All requests that refer to an entry share its strings.
/// </summary>
internal sealed class HeaderTable
{
    /// <summary>The maximum size of the dynamic table in bytes. The client may choose a lower one.</summary>
    public const int SizeMax = 4096;

    private static readonly HeaderField[] Static = BuildStatic();

    private HeaderField[] _ring = new HeaderField[8];
    private int _newest;
    private int _count;
    private int _size;
    private int _limit = SizeMax;

    /// <summary>Returns the entry at an index, or null if the index is out of range.</summary>
    public HeaderField? Find(int number)
    {
        if (number <= Static.Length)
            return number > 0 ? Static[number - 1] : null;
        int age = number - Static.Length - 1;
        return age < _count ? _ring[(_newest - age) & (_ring.Length - 1)] : null;
    }

    public void Add(HeaderField field)
    {
        // A field that is larger than the table empties it.
        Shrink(_limit - field.Size);
        if (field.Size > _limit)
            return;
        if (_count == _ring.Length)
            Grow();
        _newest = (_newest + 1) & (_ring.Length - 1);
        _ring[_newest] = field;
        _count++;
        _size += field.Size;
    }

    /// <summary>Sets the size of the dynamic table. Returns false if it exceeds <see cref="SizeMax"/>.</summary>
    public bool TrySetLimit(int limit)
    {
        if (limit > SizeMax)
            return false;
        _limit = limit;
        Shrink(limit);
        return true;
    }

    private void Shrink(int size)
    {
        while (_count > 0 && _size > size)
        {
            ref HeaderField oldest = ref _ring[(_newest - --_count) & (_ring.Length - 1)];
            _size -= oldest.Size;
            oldest = null!;
        }
    }

    private void Grow()
    {
        var ring = new HeaderField[_ring.Length * 2];
        for (int age = 0; age < _count; age++)
            ring[_count - 1 - age] = _ring[(_newest - age) & (_ring.Length - 1)];
        _newest = _count - 1;
        _ring = ring;
    }

    // Uses ASP.NET Core's name constants where they exist, so that lookups match by reference.
    private static HeaderField[] BuildStatic() =>
    [
        new(":authority", ""), new(":method", "GET"), new(":method", "POST"), new(":path", "/"), new(":path", "/index.html"),
        new(":scheme", "http"), new(":scheme", "https"), new(":status", "200"), new(":status", "204"), new(":status", "206"),
        new(":status", "304"), new(":status", "400"), new(":status", "404"), new(":status", "500"),
        new(HeaderNames.AcceptCharset, ""), new(HeaderNames.AcceptEncoding, "gzip, deflate"), new(HeaderNames.AcceptLanguage, ""),
        new(HeaderNames.AcceptRanges, ""), new(HeaderNames.Accept, ""), new(HeaderNames.AccessControlAllowOrigin, ""), new(HeaderNames.Age, ""),
        new(HeaderNames.Allow, ""), new(HeaderNames.Authorization, ""), new(HeaderNames.CacheControl, ""), new(HeaderNames.ContentDisposition, ""),
        new(HeaderNames.ContentEncoding, ""), new(HeaderNames.ContentLanguage, ""), new(HeaderNames.ContentLength, ""),
        new(HeaderNames.ContentLocation, ""), new(HeaderNames.ContentRange, ""), new(HeaderNames.ContentType, ""), new(HeaderNames.Cookie, ""),
        new(HeaderNames.Date, ""), new(HeaderNames.ETag, ""), new(HeaderNames.Expect, ""), new(HeaderNames.Expires, ""), new(HeaderNames.From, ""),
        new(HeaderNames.Host, ""), new(HeaderNames.IfMatch, ""), new(HeaderNames.IfModifiedSince, ""), new(HeaderNames.IfNoneMatch, ""),
        new(HeaderNames.IfRange, ""), new(HeaderNames.IfUnmodifiedSince, ""), new(HeaderNames.LastModified, ""), new("Link", ""),
        new(HeaderNames.Location, ""), new(HeaderNames.MaxForwards, ""), new(HeaderNames.ProxyAuthenticate, ""), new(HeaderNames.ProxyAuthorization, ""),
        new(HeaderNames.Range, ""), new(HeaderNames.Referer, ""), new("Refresh", ""), new(HeaderNames.RetryAfter, ""), new(HeaderNames.Server, ""),
        new(HeaderNames.SetCookie, ""), new(HeaderNames.StrictTransportSecurity, ""), new(HeaderNames.TransferEncoding, ""),
        new(HeaderNames.UserAgent, ""), new(HeaderNames.Vary, ""), new(HeaderNames.Via, ""), new(HeaderNames.WWWAuthenticate, ""),
    ];
}
