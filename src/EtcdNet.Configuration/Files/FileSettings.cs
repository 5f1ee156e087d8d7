using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration.Files;

/// <summary>Validates and stores the settings of a configuration file.</summary>
/// <param name="path">The path of the file.</param>
/// <param name="values">Receives the settings.</param>
/// <param name="log">Receives warnings about likely mistakes.</param>
internal sealed class FileSettings(string path, FlagValues values, ILogger log)
{
    // A duration without a unit means nanoseconds. Below this value the unit was almost certainly forgotten.
    private const int PlausibleNanosecondsMin = 1_000_000;

    /// <summary>Receives warnings about likely mistakes.</summary>
    public ILogger Log { get; } = log;

    /// <summary>Receives the keys that set nothing.</summary>
    public required IgnoredKeys Ignored { get; init; }

    /// <summary>Creates an exception that names the file and the line of a node.</summary>
    public ConfigurationException Error(FileNode node, string message) => new($"{path}: line {node.Line}: {message}");

    /// <summary>Sets a flag from a key.</summary>
    /// <param name="flag">The flag to set.</param>
    /// <param name="key">The full path of the key, as spelled in the file.</param>
    /// <param name="node">The value.</param>
    /// <exception cref="ConfigurationException">The value is invalid for the flag.</exception>
    public void Set(Flag flag, string key, FileNode node)
    {
        string text = FileValue.Text(flag, node)
            ?? throw Error(node, $"{key}: a {flag.Kind.ToString().ToLowerInvariant()} value is expected; {FileValue.Instead(flag)}");
        // Treat an empty value as unset, because configuration templates often leave values empty. The exception is a
        // non-list flag for which an empty string is valid.
        if (text.Length == 0 && (flag.Kind == FlagKind.List || FlagCheck.Error(flag, text) is not null))
            return;
        // As in etcd, 0 in a file means unset.
        if (flag.Name == "self-signed-cert-validity" && text == "0")
            return;
        WarnAboutUnit(flag, key, node);
        if (FlagCheck.Error(flag, text) is { } error)
        {
            throw Error(node, $"{key}: invalid value \"{Redactor.Of(flag, (node as FileScalar)?.Text ?? text)}\": "
                + $"{error}{(flag.Kind == FlagKind.Choice ? "" : $"; {FileValue.Instead(flag)}")}");
        }
        values.Set(flag, text, new ValueOrigin(ValueSource.File, path, node.Line) { HasUnusualCase = key != flag.YamlPath });
    }

    private void WarnAboutUnit(Flag flag, string key, FileNode node)
    {
        if (!FileValue.IsNanoseconds(flag, node, out Int128 value) || value <= 0 || value >= PlausibleNanosecondsMin)
            return;
        Log.With(("key", key), ("line", node.Line), ("value", $"{value}ns"), ("instead", $"{value}s"))
            .Warning("duration without a unit in the configuration file is read as nanoseconds");
    }
}
