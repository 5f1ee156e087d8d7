using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration.Files;

/// <summary>
/// Reads a YAML or JSON configuration file as etcd does, and also accepts unambiguous forms that etcd rejects. A
/// duration is either a number of nanoseconds, as in etcd, or a string such as <c>5s</c>.
/// </summary>
internal static class ConfigurationFile
{
    /// <summary>Reads the file at <paramref name="path"/> into <paramref name="values"/>.</summary>
    /// <returns>The keys that set nothing.</returns>
    /// <exception cref="ConfigurationException">
    /// The file is unreadable, malformed or has an invalid value. The message names the line.
    /// </exception>
    public static IReadOnlyList<IgnoredSetting> Read(string path, FlagValues values, ILogger log) =>
        Parse(FileText.ReadYaml(path), path, values, log);

    /// <summary>Parses YAML or JSON text. <paramref name="path"/> is used only in messages.</summary>
    public static IReadOnlyList<IgnoredSetting> Parse(string text, string path, FlagValues values, ILogger log)
    {
        FileDocument file = FileParser.Parse(text, path);
        var settings = new FileSettings(path, values, log) { Ignored = new IgnoredKeys(path, file) };
        if (file.NextLine is { } next)
            log.With(("path", path), ("line", next)).Warning("only the first document of the configuration file is read");
        switch (file.Root)
        {
            case FileMapping root:
                Walk(root, "", settings);
                break;
            case null or FileScalar { IsNull: true }:
                log.With(("path", path)).Warning("the configuration file is empty; everything has its default");
                break;
            default:
                throw settings.Error(file.Root, "expected keys with values; write 'key: value'");
        }
        settings.Ignored.AddLaterDocuments();
        return settings.Ignored.Found;
    }

    private static void Walk(FileMapping section, string prefix, FileSettings settings)
    {
        foreach ((FileKey key, FileKey by) in section.Keys.Replaced)
        {
            settings.Ignored.AddRepeated(prefix, key, by);
            settings.Log.With(("key", prefix + key.Name), ("line", key.Line), ("line-in-force", by.Line)).Warning("repeated key in the configuration file is ignored");
        }
        foreach (FileKey key in section.Keys.EffectiveKeys)
        {
            string path = prefix + key.Name;
            Flag? flag = FlagTable.ByYamlPath.GetValueOrDefault(path);
            if (flag is not null && flag.Status != FlagStatus.Removed)
                settings.Set(flag, path, key.Value);
            else if (flag is null && IsSection(path))
                WalkInner(path, key.Value, settings);
            else
                IgnoreUnknown(flag, prefix, key, settings);
        }
    }

    private static void WalkInner(string path, FileNode value, FileSettings settings)
    {
        if (value is FileMapping inner)
            Walk(inner, path + ".", settings);
        else if (value is not FileScalar { Text: "" })
            throw settings.Error(value, $"{path}: expected keys with values under it, indented");
    }

    private static bool IsSection(string path) =>
        FlagTable.ByYamlPath.Keys.Any(known => known.StartsWith(path + ".", StringComparison.OrdinalIgnoreCase));

    private static void IgnoreUnknown(Flag? removed, string prefix, FileKey key, FileSettings settings)
    {
        settings.Ignored.AddUnknown(prefix, key);
        (string path, long line) = (prefix + key.Name, key.Line);
        ILogger log = settings.Log;
        if (removed is not null)
            log = log.With(("reason", removed.Help));
        else if (KeySuggestion.Find(path) is { } hint)
            log = log.With(("did-you-mean", hint));
        log.With(("key", path), ("line", line)).Warning("unrecognized key in the configuration file is ignored");
    }
}
