using EtcdNet.Configuration.Options;

namespace EtcdNet.Cli.Terminal;

/// <summary>Determines whether the server's log shares the terminal with text that is meant for people.</summary>
internal static class LogTerminal
{
    /// <summary>Whether the log may appear on the terminal of standard output.</summary>
    public static bool IsShared(EtcdOptions options) => options.LogOutputs.Any(static output => output switch
    {
        "default" or "stderr" => !Console.IsErrorRedirected,
        "/dev/null" => false,
        _ => output == "stdout" || output.StartsWith("/dev/", StringComparison.Ordinal)
            || output.StartsWith("/proc/", StringComparison.Ordinal),
    });

    /// <summary>Whether plain text on the terminal would break a tool that parses a JSON log through a pty.</summary>
    public static bool CarriesJson(EtcdOptions options) => options.LogFormat == LogFormat.Json && IsShared(options);
}
