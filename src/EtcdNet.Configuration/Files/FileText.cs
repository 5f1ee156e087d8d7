using System.Text;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Configuration.Files;

/// <summary>Reads a configuration file encoded as UTF-8, or as UTF-16 with a byte order mark.</summary>
internal static class FileText
{
    /// <summary>
    /// The character that replaces invalid UTF-8. <see cref="FileParser"/> rejects it everywhere except in comments.
    /// </summary>
    public const char Unreadable = '\uFFFD';

    private const char ByteOrderMark = '\uFEFF';

    /// <exception cref="ConfigurationException">The file cannot be read or is not text.</exception>
    public static string Read(string path)
    {
        try
        {
            return Decode(File.ReadAllBytes(path), path);
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new ConfigurationException($"open {path}: no such file or directory{StrayCharacters.Hint(path)}");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new ConfigurationException($"open {path}: {error.Message}");
        }
    }

    /// <summary>Reads the file of a secret. No error quotes a secret that was given instead of the path.</summary>
    /// <exception cref="ConfigurationException">The file cannot be read or is not text.</exception>
    public static string ReadSecret(string path) => Redactor.IsPath(path)
        ? Read(path)
        : throw new ConfigurationException(
            "no such file or directory, or no access to it; the value must be the path of a file, not the secret");

    private static string Decode(byte[] bytes, string path)
    {
        Encoding encoding = bytes switch
        {
            [0xFF, 0xFE, ..] => Encoding.Unicode,
            [0xFE, 0xFF, ..] => Encoding.BigEndianUnicode,
            _ => Encoding.UTF8,
        };
        string text = encoding.GetString(bytes).TrimStart(ByteOrderMark);
        int zero = text.IndexOf('\0');
        return zero < 0
            ? text
            : throw new ConfigurationException($"{path}: line {text.AsSpan(0, zero).Count('\n') + 1}: zero bytes, as in UTF-16 without a byte order mark; save the file as UTF-8");
    }
}
