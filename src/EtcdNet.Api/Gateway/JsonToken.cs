namespace EtcdNet.Api.Gateway;

internal enum JsonTokenKind
{
    ObjectOpen,
    ObjectClose,
    ArrayOpen,
    ArrayClose,
    Name,
    Text,
    Number,
    True,
    False,
    Null,
}

/// <summary>A JSON token and its position.</summary>
/// <param name="Kind">The kind of token.</param>
/// <param name="Position">The offset of its first byte.</param>
/// <param name="Length">Its length in bytes, including quotes.</param>
/// <param name="Text">The value of a string or name; otherwise null.</param>
internal readonly record struct JsonToken(JsonTokenKind Kind, int Position, int Length, string? Text);
