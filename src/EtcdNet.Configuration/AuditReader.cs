using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Configuration;

/// <summary>Reads and validates the flags of the audit log.</summary>
internal static class AuditReader
{
    private const string Flag = "--etcdnet-audit-log";
    private const int Files = 8;
    private const long BytesMin = 1 << 20;

    /// <summary>Returns null without an audit log.</summary>
    /// <exception cref="ConfigurationException">A value is invalid.</exception>
    public static AuditOptions? Read(FlagValues values)
    {
        long bytes = values.Integer("etcdnet-audit-max-bytes");
        if (bytes is not (0 or >= BytesMin))
            throw new ConfigurationException($"--etcdnet-audit-max-bytes must be 0 or at least {BytesMin}");
        LogRotation rotation =
            bytes == 0 ? LogRotation.None : new() { MaxBytes = bytes / Files, MaxBackups = Files - 1 };
        return values.Text("etcdnet-audit-log") switch
        {
            "" => null,
            // If the stream is redirected to a file, a rotation would rename the link in /dev.
            "/dev/stdout" => new AuditOptions("stdout", rotation),
            "/dev/stderr" => new AuditOptions("stderr", rotation),
            // These would silently become the names of files.
            LogOutput.Journal or "true" or "false" or "-" =>
                throw new ConfigurationException($"{Flag} must be stdout, stderr or the path of a file"),
            string output => new AuditOptions(output, rotation),
        };
    }

    /// <summary>Rejects a path at which the audit log would damage other files.</summary>
    /// <exception cref="ConfigurationException">The path is taken.</exception>
    public static void Validate(EtcdOptions options)
    {
        if (options.Audit is not { Output: var output } || LogOutput.IsStream(output))
            return;
        string path = Path.GetFullPath(output);
        if (Directory.Exists(path) || Path.EndsInDirectorySeparator(path))
            throw new ConfigurationException($"{Flag} {output} is a directory; name a file in it");
        if (options.LogOutputs.Any(log => !LogOutput.IsStream(log) && Paths.AreEqual(Normalize(log), path)))
            throw new ConfigurationException($"{Flag} {output} is also in --log-outputs; give it a file of its own");
        string member = Path.Combine(options.DataDir, "member");
        if (new[] { member, options.WalDir ?? member }.Any(data => Paths.Contains(Normalize(data), path)))
            throw new ConfigurationException($"{Flag} {output} is among the member's data; choose another directory");
    }

    private static string Normalize(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
}
