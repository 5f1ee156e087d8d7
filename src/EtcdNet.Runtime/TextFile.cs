using System.Text;

namespace EtcdNet.Runtime;

/// <summary>Decodes text files. A byte order mark selects the encoding, which is otherwise UTF-8.</summary>
public static class TextFile
{
    /// <summary>The character that replaces invalid bytes.</summary>
    public const char Invalid = '\uFFFD';

    /// <summary>The error for invalid bytes. It quotes nothing, because the text may be a secret.</summary>
    public const string NotText = "not valid text; expected UTF-8, or UTF-16 with a byte order mark";

    /// <summary>Returns the encoding of a text, given at least its first four bytes.</summary>
    public static Encoding EncodingOf(byte[] start)
    {
        using var reader = new StreamReader(new MemoryStream(start), detectEncodingFromByteOrderMarks: true);
        _ = reader.Peek();
        return reader.CurrentEncoding;
    }

    /// <summary>Returns the text of a file, without a byte order mark.</summary>
    /// <param name="path">The path of the file.</param>
    /// <param name="keepsInvalid">Whether the caller rejects <see cref="Invalid"/> itself, except in comments.</param>
    /// <exception cref="InvalidDataException">The file is not text. The message has its path and line.</exception>
    public static string Read(string path, bool keepsInvalid = false)
    {
        byte[] bytes = File.ReadAllBytes(path);
        string text = EncodingOf(bytes).GetString(bytes).TrimStart('\uFEFF');
        int at = keepsInvalid ? text.IndexOf('\0') : text.AsSpan().IndexOfAny('\0', Invalid);
        return at < 0
            ? text
            : throw new InvalidDataException($"{path}: line {text.AsSpan(0, at).Count('\n') + 1}: {NotText}");
    }
}
