using System.Text.Unicode;
using EtcdNet.Configuration;
using EtcdNet.Platform;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Converts arguments to keys and values. The runtime replaces invalid UTF-8 in an argument with U+FFFD, which would
/// make different keys equal, so such arguments are rejected unless their bytes were recovered.
/// </summary>
internal static class ArgumentEncoding
{
    /// <summary>Returns the bytes of a positional argument; empty if an optional argument is missing.</summary>
    /// <exception cref="ConfigurationException">The argument is not valid UTF-8.</exception>
    public static ByteString BytesOf(CommandCall call, int index)
    {
        string word = index < call.Words.Count ? call.Words[index] : "";
        if (call.HasRawWords)
            return RawText.BytesOf(word);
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

    /// <summary>Returns a credential, unless the runtime may have replaced some of its bytes.</summary>
    /// <exception cref="ConfigurationException">The text has a U+FFFD that is not on the command line.</exception>
    public static string Credential(string text, CommandTerminal terminal) =>
        !text.Contains(RawText.Replacement, StringComparison.Ordinal)
        || terminal.ReadRawCommandLine().AsSpan().IndexOf(RawText.BytesOf(text).Span) >= 0
            ? text
            : throw new ConfigurationException(
                "the user name or password is not UTF-8 text. Pipe such a password to standard input", exitCode: 2);

    /// <summary>Returns the arguments of this process, and whether they are <see cref="RawText"/>.</summary>
    public static (string[] Words, bool AreRaw) WithRawBytes(string[] arguments) =>
        ProcFile.RawCommandLine() is [.. var raw, 0] && RawText.Of(raw).Split('\0') is var all
        && all.Length > arguments.Length
            ? (all[^arguments.Length..], true)
            : (arguments, false);
}
