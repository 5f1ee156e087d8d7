using System.Buffers;
using System.Text;
using System.Text.Unicode;
using EtcdNet.AspNetCore.Common;
using EtcdNet.AspNetCore.Platform;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Converts arguments to keys and values. The runtime replaces invalid UTF-8 in an argument with U+FFFD, which would
/// make different keys equal, so such arguments are rejected unless their bytes were recovered.
/// </summary>
internal static class ArgumentEncoding
{
    // An unpaired low surrogate stands for a byte that is not part of a UTF-8 sequence.
    private const int RawByteBase = 0xDC00;

    /// <summary>Returns the bytes of a positional argument; empty if an optional argument is missing.</summary>
    /// <exception cref="ConfigurationException">The argument is not valid UTF-8.</exception>
    public static ByteString BytesOf(CommandCall call, int index)
    {
        string word = index < call.Words.Count ? call.Words[index] : "";
        if (call.HasRawWords)
            return BytesOf(word);
        ByteString bytes = ByteString.CopyFromUtf8(word);
        // Windows passes UTF-16 unchanged. Its only invalid form, an unpaired surrogate, fails the round trip.
        bool isValid = bytes.ToStringUtf8() == word
            && (!word.Contains('\uFFFD', StringComparison.Ordinal)
                || OperatingSystem.IsWindows()
                || (call.Terminal.ReadRawCommandLine() is { } raw && Utf8.IsValid(raw)));
        return isValid ? bytes : throw new ConfigurationException(
            "an argument is not valid UTF-8. In txn, quoted keys can have \\x escapes; put reads a binary value from "
            + "standard input",
            exitCode: 2);
    }

    /// <summary>Converts any bytes to a string from which <see cref="BytesOf(string)"/> restores them.</summary>
    public static string TextOf(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder(bytes.Length);
        Span<char> units = stackalloc char[2];
        while (!bytes.IsEmpty)
        {
            bool isValid = Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == OperationStatus.Done;
            _ = isValid ? text.Append(units[..rune.EncodeToUtf16(units)]) : text.Append((char)(RawByteBase + bytes[0]));
            bytes = bytes[(isValid ? length : 1)..];
        }
        return text.ToString();
    }

    /// <summary>The inverse of <see cref="TextOf"/>.</summary>
    public static ByteString BytesOf(string text)
    {
        byte[] bytes = new byte[Encoding.UTF8.GetByteCount(text)];
        int length = 0;
        for (int at = 0; at < text.Length;)
        {
            Utf8.FromUtf16(text.AsSpan(at), bytes.AsSpan(length), out int read, out int written, false);
            (at, length) = (at + read, length + written);
            if (at < text.Length)
                bytes[length++] = (byte)text[at++];
        }
        return ByteString.CopyFrom(bytes, 0, length);
    }

    /// <summary>Returns the arguments of this process, and whether <see cref="TextOf"/> has produced them.</summary>
    public static (string[] Words, bool AreRaw) WithRawBytes(string[] arguments) =>
        ProcFile.RawCommandLine() is [.. var raw, 0] && TextOf(raw).Split('\0') is var all
        && all.Length > arguments.Length
            ? (all[^arguments.Length..], true)
            : (arguments, false);
}
