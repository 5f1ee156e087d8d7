namespace EtcdNet.RepoRules.Tests;

/// <summary>The checkout that these tests were built from.</summary>
internal static class Repository
{
    private static readonly string[] s_folders = ["src", "tests", "docs", "docker", "protos"];

    public static string Root { get; } = FindRoot();

    /// <summary>Hand-written C# files below a top-level folder, as paths relative to the root.</summary>
    public static IEnumerable<string> SourceFiles(string folder) =>
        Directory.EnumerateFiles(Path.Combine(Root, folder), "*.cs", SearchOption.AllDirectories)
            .Where(static path => !path.Contains("/obj/", StringComparison.Ordinal) && !path.Contains("/bin/", StringComparison.Ordinal))
            .Select(path => Path.GetRelativePath(Root, path))
            .Order(StringComparer.Ordinal);

    /// <summary>Returns the full paths of the files in the repository, without build output.</summary>
    public static IEnumerable<string> Files() => s_folders
        .SelectMany(static name => Directory.EnumerateFiles(Path.Combine(Root, name), "*", SearchOption.AllDirectories))
        .Concat(Directory.EnumerateFiles(Root))
        .Where(static path => !path.Contains("/node_modules/", StringComparison.Ordinal));

    /// <summary>Returns the full paths of the Markdown pages.</summary>
    public static IEnumerable<string> Pages() =>
        Files().Where(static path => path.EndsWith(".md", StringComparison.Ordinal));

    public static string[] Lines(string relativePath) => File.ReadAllLines(Path.Combine(Root, relativePath));

    private static string FindRoot()
    {
        for (DirectoryInfo? folder = new(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            if (File.Exists(Path.Combine(folder.FullName, "EtcdNet.sln")))
                return folder.FullName;
        }
        throw new InvalidOperationException($"no EtcdNet.sln above {AppContext.BaseDirectory}");
    }
}
