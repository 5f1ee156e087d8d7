using System.Text.Encodings.Web;
using System.Text.Json;

namespace EtcdNet.Configuration;

/// <summary>Encodes JSON strings.</summary>
internal static class JsonText
{
    /// <summary>The text as a JSON string with its quotes.</summary>
    public static string Quote(string text) => $"\"{JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"";

    /// <summary>Returns the escape sequence that Go writes for a character, or null if it needs none.</summary>
    /// <param name="c">The character.</param>
    /// <param name="escapeHtml">Whether to also escape the characters that are unsafe in HTML.</param>
    public static string? GoEscape(char c, bool escapeHtml) => c switch
    {
        '"' => "\\\"",
        '\\' => @"\\",
        '\b' => @"\b",
        '\f' => @"\f",
        '\n' => @"\n",
        '\r' => @"\r",
        '\t' => @"\t",
        < ' ' => $"\\u{(int)c:x4}",
        '<' or '>' or '&' or '\u2028' or '\u2029' when escapeHtml => $"\\u{(int)c:x4}",
        _ => null,
    };
}
