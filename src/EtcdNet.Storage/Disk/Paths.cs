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
}
