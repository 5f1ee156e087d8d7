namespace EtcdNet.Storage.Disk;

/// <summary>
/// Entries that macOS and Windows add to directories by themselves. They travel with a copy of the directory, so they
/// are ignored on every system.
/// </summary>
internal static class SystemFiles
{
    private static readonly HashSet<string> s_names = new(StringComparer.OrdinalIgnoreCase)
    {
        ".DS_Store", "desktop.ini", "Thumbs.db", "System Volume Information", "$RECYCLE.BIN",
    };

    /// <summary>
    /// Whether a name is that of a system file. This includes <c>._NAME</c>, in which macOS archives the attributes of
    /// NAME.
    /// </summary>
    public static bool Contains(string name) =>
        s_names.Contains(name) || name.StartsWith("._", StringComparison.Ordinal);
}
