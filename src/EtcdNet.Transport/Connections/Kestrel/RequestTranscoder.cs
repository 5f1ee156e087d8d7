using System.Buffers;
using System.Globalization;
using System.Text;
using EtcdNet.Memory;
using EtcdNet.Transport.Connections.Http2;

namespace EtcdNet.Transport.Connections.Kestrel;

/// <summary>
/// Decodes a client's header blocks, and encodes the valid requests again without HPACK's dynamic table. Kestrel
/// therefore shares no state with the client's encoder, and any field can be replaced and any block withheld.
/// </summary>
internal sealed class RequestTranscoder : IHeaderReceiver
{
    /// <summary>Stands for a host that Kestrel would reject. The name is reserved (RFC 6761).</summary>
    private const string InvalidHost = "invalid";

    /// <summary>The length of the longest DNS name with a port.</summary>
    private const int HostLengthMax = 260;

    // Indexes of HPACK's static table (RFC 7541, appendix A).
    private const int NewName = 0, AuthorityName = 1, MethodName = 2, PathName = 4, SchemeName = 6;
    private const byte IndexedPost = 0x83, IndexedHttp = 0x86, IndexedHttps = 0x87;

    private const int FieldOverheadBytes = 32;
    private const int RetainedFieldsMax = 32;

    private static readonly SearchValues<char> s_hostCharacters =
        SearchValues.Create("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!$&'()-._~");

    private static readonly SearchValues<char> s_ipv6Characters = SearchValues.Create("0123456789abcdefABCDEF:.");

    private readonly HeaderDecoder _decoder = new();
    private List<(string Name, string Value)> _fields = [];
    private RequestHead _head;
    private int _textBytes;
    private int _count;

    /// <summary>Whether the block exceeds Kestrel's limits.</summary>
    public bool IsTooLarge => _textBytes > KestrelLimits.HeaderBytesMax || _count > KestrelLimits.HeaderCountMax;

    /// <summary>The size of the block's fields, as HPACK counts it.</summary>
    public int Size => _textBytes + (FieldOverheadBytes * _count);

    /// <summary>The length of the longest name or value in the block.</summary>
    public int LongestString { get; private set; }

    /// <summary>Why the block is not a valid request, or null.</summary>
    public string? Problem => _head.Problem;

    /// <summary>Decodes the connection's next block. Call <see cref="Clear"/> when it has been handled.</summary>
    /// <exception cref="Http2ConnectionException">The block is malformed, so the HPACK state is lost.</exception>
    public void Decode(ReadOnlySpan<byte> block, bool hasBody)
    {
        bool isValid = _decoder.Decode(block, this);
        _head.Complete(isValid ? null : _decoder.LastInvalidName, hasBody);
    }

    /// <summary>Writes the frames of the decoded request, which must be valid.</summary>
    public void Encode(int stream, bool hasBody, FrameBatch batch)
    {
        // A field's overhead in Size exceeds that of its encoding. The spare bytes are for the values that are added.
        byte[] array = BoundedArrayPool.Instance.Rent(Size + FieldOverheadBytes);
        ReadOnlySpan<byte> block = array.AsSpan(0, WriteBlock(array));
        (FrameType type, int flags) = (FrameType.Headers, hasBody ? 0 : FrameFlags.EndStream);
        for (; block.Length > FrameHeader.PayloadBytesMax; (type, flags) = (FrameType.Continuation, 0))
        {
            batch.Add(type, flags, stream, block[..FrameHeader.PayloadBytesMax]);
            block = block[FrameHeader.PayloadBytesMax..];
        }
        batch.Add(type, flags | FrameFlags.EndHeaders, stream, block);
        BoundedArrayPool.Instance.Return(array);
    }

    /// <summary>Releases the fields of the decoded block.</summary>
    public void Clear()
    {
        if (_fields.Count > RetainedFieldsMax)
            _fields = [];
        _fields.Clear();
        (_head, _textBytes, _count, LongestString) = (default, 0, 0, 0);
    }

    void IHeaderReceiver.OnHeader(string name, string value)
    {
        if (IsTooLarge)
            return;
        _textBytes += name.Length + value.Length;
        _count++;
        LongestString = Math.Max(LongestString, Math.Max(name.Length, value.Length));
        if (_head.Add(name, value))
            _fields.Add((name, value));
    }

    /// <summary>Kestrel accepts a host name or an IP address, with or without a port.</summary>
    private static bool IsAccepted(ReadOnlySpan<char> host)
    {
        if (host.Length > HostLengthMax)
            return false;
        int colon = host.LastIndexOfAnyExceptInRange('0', '9');
        if (colon > 0 && colon < host.Length - 1 && host[colon] == ':')
            host = host[..colon];
        return host is ['[', .. { Length: >= 3 } address, ']']
            ? !address.ContainsAnyExcept(s_ipv6Characters)
            : !host.ContainsAnyExcept(s_hostCharacters);
    }

    private int WriteBlock(Span<byte> block)
    {
        int at = 0;
        if (_head.Method == "POST")
            block[at++] = IndexedPost;
        else
            WriteField(block, ref at, MethodName, "", _head.Method);
        if (_head.Scheme is "http" or "https")
            block[at++] = _head.Scheme == "http" ? IndexedHttp : IndexedHttps;
        else
            WriteField(block, ref at, SchemeName, "", _head.Scheme);
        WriteField(block, ref at, PathName, "", _head.Target);
        WriteField(block, ref at, AuthorityName, "", IsAccepted(_head.Host) ? _head.Host : InvalidHost);
        WriteField(block, ref at, NewName, ":protocol", _head.Protocol);
        WriteField(block, ref at, NewName, "content-type", _head.ContentType);
        string? length = _head.ContentLength?.ToString(CultureInfo.InvariantCulture);
        WriteField(block, ref at, NewName, "content-length", length);
        foreach ((string name, string value) in _fields)
            WriteField(block, ref at, NewName, name, value);
        return at;
    }

    /// <summary>Writes a literal field without indexing (RFC 7541, section 6.2.2), unless its value is null.</summary>
    private static void WriteField(Span<byte> block, ref int at, int nameIndex, string name, string? value)
    {
        if (value is null)
            return;
        block[at++] = (byte)nameIndex;
        if (nameIndex == NewName)
        {
            // The decoder spells the names of the static table with capital letters.
            WriteLength(block, ref at, name.Length);
            Ascii.ToLower(name, block[at..], out int written);
            at += written;
        }
        WriteLength(block, ref at, value.Length);
        at += Encoding.Latin1.GetBytes(value, block[at..]);
    }

    /// <summary>Writes the length of a string without Huffman coding (RFC 7541, sections 5.1 and 5.2).</summary>
    private static void WriteLength(Span<byte> block, ref int at, int length)
    {
        block[at++] = (byte)Math.Min(length, 0x7f);
        for (int rest = length - 0x7f; rest >= 0; rest = rest < 0x80 ? -1 : rest >> 7)
            block[at++] = (byte)(rest < 0x80 ? rest : rest | 0x80);
    }
}
