using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Checks that links to pages, headings and files have existing targets.</summary>
public sealed partial class LinkTests
{
    [Fact]
    public void No_link_is_broken()
    {
        (string Page, string Target)[] links = [.. Repository.Pages()
            .SelectMany(static page => LocalLink().Matches(File.ReadAllText(page)).Select(link => (page, link.Groups[1].Value)))];
        Assert.NotEmpty(links);
        Assert.All(links, static link => Assert.True(Exists(link.Page, link.Target), $"{link.Page}: {link.Target}"));
    }

    [Fact]
    public void Messages_and_comments_name_pages_and_sections_that_exist()
    {
        string readme = Path.Combine(Repository.Root, "README.md");
        (string File, string Target)[] links =
        [
            .. from path in Repository.Files()
               where !path.EndsWith(".md", StringComparison.Ordinal) && new FileInfo(path).Length < 500_000
               from link in NamedPage().Matches(JoinedLiterals().Replace(File.ReadAllText(path), ""))
               let section = link.Groups["section"]
               select (path, link.Groups["page"].Value + (section.Success ? $"#{AnchorOf(section.Value)}" : "")),
        ];
        Assert.Contains(links, static link => link.Target.Contains('#', StringComparison.Ordinal));
        Assert.All(links, link => Assert.True(Exists(readme, link.Target), $"{link.File}: {link.Target}"));
    }

    private static bool Exists(string page, string target)
    {
        string[] parts = target.Split('#');
        string file = parts[0].Length == 0 ? page : Path.Combine(Path.GetDirectoryName(page)!, parts[0]);
        return Path.Exists(file) && (parts is not [_, var anchor] || File.ReadLines(file).Any(line => line.StartsWith('#') && AnchorOf(line) == anchor));
    }

    private static string AnchorOf(string heading) => Punctuation().Replace(heading, "").Trim().Replace(' ', '-').ToLowerInvariant();

    [GeneratedRegex(@"\]\(([^):\s]+)\)")]
    private static partial Regex LocalLink();

    [GeneratedRegex("""(?:\\"(?<section>[\w ]+)\\" in )?(?<page>docs/[\w/-]+\.md)""")]
    private static partial Regex NamedPage();

    [GeneratedRegex(@"""\s+\+ \$?""")]
    private static partial Regex JoinedLiterals();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex Punctuation();
}
