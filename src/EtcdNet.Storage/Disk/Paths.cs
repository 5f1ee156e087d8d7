namespace EtcdNet.Storage.Disk;

/// <summary>Compares full paths. Windows and macOS ignore case by default.</summary>
public static class Paths
{
    private static readonly StringComparison s_comparison = OperatingSystem.IsWindows() || OperatingSystem.IsMacOS()
        ? StringComparison.OrdinalIgnoreCase
        : StringComparison.Ordinal;

    /// <summary>Whether two paths are the same, without following links.</summary>
    public static bool AreEqual(string? left, string? right) => string.Equals(left, right, s_comparison);

    /// <summary>Whether a path is the directory or lies below it, without following links.</summary>
    public static bool IsWithin(string path, string directory) =>
        AreEqual(path, directory) || path.StartsWith(directory + Path.DirectorySeparatorChar, s_comparison);

    /// <summary>Whether a path is the directory or lies below it, as written or after following links.</summary>
    public static bool Contains(string directory, string path) =>
        IsWithin(path, directory) || IsWithin(Resolve(path), Resolve(directory));

    /// <summary>Whether a path is a symbolic link.</summary>
    internal static bool IsLink(string path) => TargetOf(path) is not null;

    /// <summary>Follows the links in all components of a path, which need not exist.</summary>
    public static string Resolve(string path)
    {
        // The kernel's limit, which also ends a cycle.
        int linksLeft = 40;
        return Follow(path);

        string Follow(string current)
        {
            if (Path.GetDirectoryName(current) is not { } parent)
                return current;
            parent = Follow(parent);
            // ".." may be applied only here, where the parent has no links left.
            current = Path.GetFullPath(Path.Combine(parent, Path.GetFileName(current)));
            return TargetOf(current) is { } target && linksLeft-- > 0 ? Follow(Path.Combine(parent, target)) : current;
        }
    }

    private static string? TargetOf(string path) =>
        Path.Exists(path) && new FileInfo(path) is var info && info.Attributes.HasFlag(FileAttributes.ReparsePoint)
            ? info.LinkTarget
            : null;
}
