using System.Text.Unicode;
using EtcdNet.Hosting.Common;
using Google.Protobuf;

namespace EtcdNet.Host.Commands;

/// <summary>
/// Converts arguments to keys and values. The runtime replaces invalid UTF-8 in an argument with U+FFFD, which would
/// make different keys equal, so such arguments are rejected.
/// </summary>
internal static class ArgumentEncoding
{
    /// <summary>Returns the bytes of a positional argument; empty if an optional argument is missing.</summary>
    /// <exception cref="ConfigurationException">The argument is not valid UTF-8.</exception>
    public static ByteString BytesOf(CommandCall call, int index)
    {
        string word = index < call.Words.Count ? call.Words[index] : "";
        ByteString bytes = ByteString.CopyFromUtf8(word);
        // Windows passes UTF-16 unchanged. Its only invalid form, an unpaired surrogate, fails the round trip.
        bool isValid = bytes.ToStringUtf8() == word
            && (!word.Contains('\uFFFD', StringComparison.Ordinal)
                || OperatingSystem.IsWindows()
                || (call.Terminal.ReadRawCommandLine() is { } raw && Utf8.IsValid(raw)));
        return isValid ? bytes : throw new ConfigurationException(
            "an argument is not valid UTF-8. Use etcdctl for binary keys; put reads a binary value from standard input",
            exitCode: 2);
    }

    /// <summary>Returns the undecoded command line of this process; null if it is unavailable.</summary>
    public static byte[]? ReadRawCommandLine()
    {
        try
        {
            return OperatingSystem.IsLinux() ? File.ReadAllBytes("/proc/self/cmdline") : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
