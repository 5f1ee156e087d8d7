namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// Limits text from request headers that is repeated in a response. Response headers are not subject to flow control,
/// and with HPACK a client can repeat a long value with a single byte.
/// </summary>
internal static class ClientText
{
    public const int LengthMax = 128;

    /// <summary>Truncates a long string.</summary>
    public static string Shorten(string text) => text.Length <= LengthMax ? text : $"{text.AsSpan(0, LengthMax)}...";

    /// <summary>Whether a text is short printable ASCII, which can be the value of a response header.</summary>
    public static bool IsPlain(string text) =>
        text.Length <= LengthMax && !text.AsSpan().ContainsAnyExceptInRange(' ', '~');
}
