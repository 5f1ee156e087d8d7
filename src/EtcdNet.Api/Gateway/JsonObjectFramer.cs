using System.Buffers;

namespace EtcdNet.Api.Gateway;

/// <summary>Finds the end of a JSON object that arrives in pieces, by counting braces outside strings.</summary>
/// <remarks>
/// Utf8JsonReader can resume too, but only at the start of a token, so a long value would take quadratic time.
/// </remarks>
internal struct JsonObjectFramer
{
    private static readonly SearchValues<byte> s_marks = SearchValues.Create("\"{}tfn"u8);

    private int _position;
    private int _depth;
    private bool _isInString;

    /// <summary>The number of objects so far, including the outermost one.</summary>
    public int Objects { get; private set; }

    /// <summary>Returns the length of the object and its leading whitespace, or 0 if it is incomplete.</summary>
    /// <param name="bytes">The bytes of the previous call, followed by the new ones.</param>
    /// <exception cref="GatewayRequestException">The bytes are not an object. The parser finds most errors.</exception>
    public int Scan(ReadOnlySpan<byte> bytes)
    {
        while (_position < bytes.Length)
        {
            ReadOnlySpan<byte> rest = bytes[_position..];
            int at = _depth == 0 ? rest.IndexOfAnyExcept(" \t\r\n"u8)
                : _isInString ? rest.IndexOfAny("\"\\"u8) : rest.IndexOfAny(s_marks);
            _position += at < 0 ? rest.Length : at + 1;
            if (at < 0)
                break;
            switch ((char)rest[at])
            {
                case '{':
                    (_depth, Objects) = (_depth + 1, Objects + 1);
                    break;
                case var _ when _depth == 0:
                    throw GatewayRequestException.InvalidJson("expected an object");
                case '}':
                    if (--_depth == 0)
                        return _position;
                    break;
                case '"':
                    _isInString = !_isInString;
                    break;
                case '\\':
                    _position++;
                    break;
                case var first:
                    // For a wrong literal, Utf8JsonReader makes three strings of all that follows, beyond the budget.
                    ReadOnlySpan<byte> literal = first == 't' ? "true"u8 : first == 'f' ? "false"u8 : "null"u8;
                    int matched = rest[at..].CommonPrefixLength(literal);
                    if (matched == literal.Length)
                        break;
                    if (at + matched < rest.Length)
                        throw GatewayRequestException.InvalidJson("only true, false and null need no quotes");
                    _position--;
                    return 0;
            }
        }
        return 0;
    }
}
