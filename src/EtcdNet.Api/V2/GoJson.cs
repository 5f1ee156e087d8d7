using System.Buffers;
using System.Text;
using EtcdNet.Configuration;

namespace EtcdNet.Api.V2;

/// <summary>Formats JSON values byte for byte as Go does, because scripts match v2 responses as text.</summary>
internal static class GoJson
{
    private const long NanosecondsPerSecond = 1_000_000_000;

    private static readonly SearchValues<char> s_escaped = SearchValues.Create(
        string.Concat(Enumerable.Range(0, ' ').Select(static code => (char)code)) + "\"\\<>&\u2028\u2029");

    public static StringBuilder AppendQuoted(this StringBuilder json, ReadOnlySpan<char> text) =>
        json.Append('"').AppendEscaped(text).Append('"');

    /// <summary>Appends the contents of a string, without the quotes.</summary>
    public static StringBuilder AppendEscaped(this StringBuilder json, ReadOnlySpan<char> text)
    {
        for (int at = text.IndexOfAny(s_escaped); at >= 0; at = text.IndexOfAny(s_escaped))
        {
            json.Append(text[..at]).Append(JsonText.GoEscape(text[at], escapeHtml: true));
            text = text[(at + 1)..];
        }
        return json.Append(text);
    }

    public static StringBuilder AppendArray(this StringBuilder json, IEnumerable<string> items)
    {
        json.Append('[');
        string separator = "";
        foreach (string item in items)
        {
            json.Append(separator).AppendQuoted(item);
            separator = ",";
        }
        return json.Append(']');
    }

    /// <summary>Appends a quoted RFC 3339 time in UTC, without trailing zeros in the fraction.</summary>
    public static StringBuilder AppendTime(this StringBuilder json, long unixNanoseconds)
    {
        (long seconds, long fraction) = Math.DivRem(unixNanoseconds, NanosecondsPerSecond);
        if (fraction < 0)
            (seconds, fraction) = (seconds - 1, fraction + NanosecondsPerSecond);
        json.Append($"\"{DateTimeOffset.FromUnixTimeSeconds(seconds):s}");
        if (fraction != 0)
            json.Append('.').Append(fraction.ToString("D9").AsSpan().TrimEnd('0'));
        return json.Append("Z\"");
    }
}
