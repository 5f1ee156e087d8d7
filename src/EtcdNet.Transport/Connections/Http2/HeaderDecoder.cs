using System.Buffers;
using System.Text;

namespace EtcdNet.Transport.Connections.Http2;

/// <summary>Receives the fields of a header block as they are decoded.</summary>
internal interface IHeaderReceiver
{
    void OnHeader(string name, string value);
}

/// <summary>
/// Decodes the header blocks of a connection (RFC 7541). Every block must be decoded, in order, because later blocks
/// refer to earlier ones.
/// </summary>
internal sealed class HeaderDecoder
{
    private readonly HeaderTable _table = new();
    private readonly HeaderStringCache _repeated = new();

    /// <summary>The start of the name of the last field that had an invalid name or value.</summary>
    public string? LastInvalidName { get; private set; }

    /// <summary>Decodes a complete block.</summary>
    /// <returns>False if a field has an invalid name or value. The receiver gets all fields regardless.</returns>
    /// <exception cref="Http2ConnectionException">The block is malformed, so the HPACK state is lost.</exception>
    public bool Decode(ReadOnlySpan<byte> block, IHeaderReceiver receiver)
    {
        bool isFirst = true;
        bool isValid = true;
        while (!block.IsEmpty)
        {
            byte kind = block[0];
            if ((kind & 0x80) != 0)
            {
                HeaderField field = Find(ReadInteger(ref block, 7));
                if (!field.HasValidName || !field.HasValidValue)
                    (isValid, LastInvalidName) = (false, Truncate(field.Name));
                receiver.OnHeader(field.Name, field.Value);
            }
            else if ((kind & 0xe0) == 0x20)
            {
                if (!isFirst || !_table.TrySetLimit(ReadInteger(ref block, 5)))
                    throw Malformed();
                continue;
            }
            else
            {
                bool isKept = (kind & 0x40) != 0;
                int number = ReadInteger(ref block, isKept ? 6 : 4);
                HeaderField? named = number == 0 ? null : Find(number);
                string name = named?.Name ?? ReadString(ref block);
                string value = ReadString(ref block);
                bool hasValidName = named?.HasValidName ?? FieldRules.IsValidName(name);
                bool hasValidValue = FieldRules.IsValidValue(value);
                if (isKept)
                    _table.Add(new HeaderField(name, value, hasValidName, hasValidValue));
                if (!hasValidName || !hasValidValue)
                    (isValid, LastInvalidName) = (false, Truncate(name));
                receiver.OnHeader(name, value);
            }
            isFirst = false;
        }
        return isValid;
    }

    private static string Truncate(string name) => name[..Math.Min(name.Length, RequestHead.QuotedCharactersMax)];

    private HeaderField Find(int number) => _table.Find(number) ?? throw Malformed();

    /// <summary>Reads a string literal as Latin-1, one character per byte.</summary>
    private string ReadString(ref ReadOnlySpan<byte> block)
    {
        bool isHuffman = !block.IsEmpty && (block[0] & 0x80) != 0;
        int length = ReadInteger(ref block, 7);
        if (length > block.Length)
            throw Malformed();
        ReadOnlySpan<byte> bytes = block[..length];
        block = block[length..];
        if (_repeated.Find(bytes, isHuffman) is { } known)
            return known;
        string text = isHuffman ? Unpack(bytes) : Encoding.Latin1.GetString(bytes);
        _repeated.Add(bytes, isHuffman, text);
        return text;
    }

    private static string Unpack(ReadOnlySpan<byte> packed)
    {
        int most = HuffmanCode.MostDecoded(packed.Length);
        byte[]? rented = null;
        Span<byte> text = most <= 256 ? stackalloc byte[256] : rented = ArrayPool<byte>.Shared.Rent(most);
        int length = HuffmanCode.Decode(packed, text);
        string? value = length < 0 ? null : Encoding.Latin1.GetString(text[..length]);
        if (rented is not null)
            ArrayPool<byte>.Shared.Return(rented);
        return value ?? throw Malformed();
    }

    /// <summary>Reads an integer (RFC 7541, section 5.1) of up to 28 bits, which covers any header block.</summary>
    private static int ReadInteger(ref ReadOnlySpan<byte> block, int prefixBits)
    {
        if (block.IsEmpty)
            throw Malformed();
        int mask = (1 << prefixBits) - 1;
        int value = block[0] & mask;
        block = block[1..];
        if (value < mask)
            return value;
        for (int shift = 0; shift <= 21 && !block.IsEmpty; shift += 7)
        {
            byte next = block[0];
            block = block[1..];
            value += (next & 0x7f) << shift;
            if ((next & 0x80) == 0)
                return value;
        }
        throw Malformed();
    }

    private static Http2ConnectionException Malformed() => new(Http2Error.Compression, "a header block is malformed");
}
