using System.Buffers;

namespace EtcdNet.Transport.Connections.Http2;

/// <summary>The rules for field names and values (RFC 9113, section 8.2).</summary>
internal static class FieldRules
{
    private static readonly SearchValues<char> s_nameCharacters =
        SearchValues.Create("!\"#$%&'()*+,-./0123456789;<=>?@[\\]^_`abcdefghijklmnopqrstuvwxyz{|}~");

    private static readonly SearchValues<char> s_tokenCharacters =
        SearchValues.Create("!#$%&'*+-.0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ^_`abcdefghijklmnopqrstuvwxyz|~");

    /// <summary>Whether a name is visible lowercase ASCII. Only its first character may be a colon.</summary>
    public static bool IsValidName(string name) =>
        name.Length > 0 && !name.AsSpan(name[0] == ':' ? 1 : 0).ContainsAnyExcept(s_nameCharacters);

    /// <summary>Whether a value is free of NUL, CR and LF.</summary>
    public static bool IsValidValue(string value) => !value.AsSpan().ContainsAny('\r', '\n', '\0');

    /// <summary>Whether a text is a token, such as a method (RFC 9110, section 5.6.2).</summary>
    public static bool IsToken(string text) => text.Length > 0 && !text.AsSpan().ContainsAnyExcept(s_tokenCharacters);

    /// <summary>Whether a field controls an HTTP/1.1 connection, and so must not appear in HTTP/2.</summary>
    private static bool IsConnectionSpecific(string name) => name.Length switch
    {
        7 => Is(name, "upgrade"),
        10 => Is(name, "connection") || Is(name, "keep-alive"),
        16 => Is(name, "proxy-connection"),
        17 => Is(name, "transfer-encoding"),
        _ => false,
    };

    /// <summary>Whether a client may send this field, which is not a pseudo-header, in headers or trailers.</summary>
    public static bool IsAllowedInRequest(string name, string value) =>
        name == "te" ? value == "trailers" : !IsConnectionSpecific(name);

    /// <summary>
    /// Compares case-insensitively, because the HPACK static table spells header names with ASP.NET Core's
    /// capitalization.
    /// </summary>
    public static bool Is(string text, string expected) => text.Equals(expected, StringComparison.OrdinalIgnoreCase);
}
