using EtcdNet.Configuration.Flags;

namespace EtcdNet.Configuration.Files;

/// <summary>Suggests a correction for an unknown key in a configuration file.</summary>
internal static class KeySuggestion
{
    private const string VariablePrefix = "etcd-";

    /// <summary>
    /// Returns the closest key, or null. Flag names and environment variable names are recognized too.
    /// </summary>
    public static string? Find(string path)
    {
        string name = path.TrimStart('-').Replace('_', '-').ToLowerInvariant();
        if (name.StartsWith(VariablePrefix, StringComparison.Ordinal))
            name = name[VariablePrefix.Length..];
        return FlagTable.ByName.TryGetValue(name, out Flag? flag) ? flag.YamlPath : DidYouMean.Find(name, FlagTable.ByYamlPath.Keys);
    }
}
