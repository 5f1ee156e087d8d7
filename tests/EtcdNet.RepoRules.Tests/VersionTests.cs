using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Keeps the manual and the container files at the version in Directory.Build.props.</summary>
public sealed partial class VersionTests
{
    private static readonly string s_version =
        XDocument.Load(Path.Combine(Repository.Root, "Directory.Build.props")).Descendants("Version").Single().Value;

    [Fact]
    public void Package_names_and_image_tags_have_the_current_version()
    {
        string docker = Path.Combine(Repository.Root, "docker");
        // The .env file belongs to the user.
        IEnumerable<string> containerFiles =
            Directory.EnumerateFiles(docker).Where(static path => Path.GetFileName(path) != ".env");
        (string File, string Version)[] found =
        [
            .. from path in Repository.Pages().Union(containerFiles)
               from match in CurrentVersion().Matches(File.ReadAllText(path))
               select (Path.GetRelativePath(Repository.Root, path), match.Groups[1].Value),
        ];
        Assert.Contains(found, static use => use.File == "README.md");
        Assert.All(found, static use => Assert.Equal(s_version, use.Version));
    }

    [Fact]
    public void The_changelog_lists_the_current_version() => Assert.Contains(
        Repository.Lines("docs/changelog.md"),
        static line => line.StartsWith($"| {s_version} |", StringComparison.Ordinal));

    [Theory]
    [InlineData("etcdnet:1.2.3-drop-in", "1.2.3")]
    [InlineData("etcdnet:${ETCD_VERSION:-1.2.3}", "1.2.3")]
    [InlineData("| `ETCD_VERSION` | 1.2.3 |", "1.2.3")]
    [InlineData("registry.example.com/etcdnet/etcd:1.2.3-drop-in", "1.2.3")]
    [InlineData("imageTag: 1.2.3-drop-in", "1.2.3")]
    [InlineData("etcdnet_1.2.3_amd64.deb", "1.2.3")]
    [InlineData("EtcdNet.Daemon.1.2.3.nupkg", "1.2.3")]
    [InlineData("Include=\"EtcdNet\" Version=\"1.2.3\"", "1.2.3")]
    [InlineData("EtcdNet 1.2.3 lacks this flag", "")]
    public void Versions_are_found_except_in_statements_about_a_release(string text, string version) =>
        Assert.Equal(version, CurrentVersion().Match(text).Groups[1].Value);

    [GeneratedRegex(
        @"(?:etcdnet[-_:]|EtcdNet\.(?:Daemon\.)?|\bETCD_VERSION\W+|EtcdNet""? Version\W+|artifacts/release/"
        + @"|etcdnet/etcd:|imageTag: |current\s+version\s+is\s+)(\d+\.\d+\.\d+)")]
    private static partial Regex CurrentVersion();
}
