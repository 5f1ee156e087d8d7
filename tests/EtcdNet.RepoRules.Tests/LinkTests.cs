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

    private static bool Exists(string page, string target)
    {
        string[] parts = target.Split('#');
        string file = parts[0].Length == 0 ? page : Path.Combine(Path.GetDirectoryName(page)!, parts[0]);
        return Path.Exists(file) && (parts is not [_, var anchor] || File.ReadLines(file).Any(line => line.StartsWith('#') && AnchorOf(line) == anchor));
    }

    private static string AnchorOf(string heading) => Punctuation().Replace(heading, "").Trim().Replace(' ', '-').ToLowerInvariant();

    [GeneratedRegex(@"\]\(([^):\s]+)\)")]
    private static partial Regex LocalLink();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex Punctuation();
}
