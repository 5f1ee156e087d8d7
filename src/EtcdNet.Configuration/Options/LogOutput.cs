namespace EtcdNet.Configuration.Options;

/// <summary>The special values of <c>--log-outputs</c>. Any other value is the path of a file.</summary>
public static class LogOutput
{
    /// <summary>The value that selects the systemd journal.</summary>
    public const string Journal = "systemd/journal";

    /// <summary>Returns whether the value names a standard stream or the journal.</summary>
    public static bool IsStream(string output) => output is "default" or "stderr" or "stdout" or Journal;
}
