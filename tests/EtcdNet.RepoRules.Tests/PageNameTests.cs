using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>The flags, variables and identifiers that a page names in backticks exist in the repository.</summary>
public sealed partial class PageNameTests
{
    /// <summary>Names from Windows, apt, systemd, AWS, Docker, Helm, etcd's Go client and unused libraries.</summary>
    private static readonly string[] s_foreign =
    [
        "FlushFileBuffers", "kill-whom", "ListBucket", "PutObject", "GetObject", "DeleteObject", "GenerateDataKey",
        "AbortIncompleteMultipartUpload", "pull", "DialKeepAliveTime", "DialKeepAliveTimeout", "set-literal",
        "allow-downgrades", "TransferUtility", "FormReader", "X509CrlParser", "UseWebSockets", "prefx",
    ];

    [Fact]
    public void Names_in_pages_exist()
    {
        // The flags page is generated from the code.
        string[] pages = [.. Repository.Pages().Where(static page => Path.GetFileName(page) != "flags.md")];
        HashSet<string> known = KnownNames();
        Assert.Contains(pages, static page => page.EndsWith("compatibility.md", StringComparison.Ordinal));
        string[] unknown =
        [
            .. from page in pages
               from name in UnknownNames(File.ReadAllText(page), known).Except(s_foreign)
               select $"{Path.GetRelativePath(Repository.Root, page)}: {name}",
        ];
        Assert.True(unknown.Length == 0, string.Join('\n', unknown));
    }

    [Fact]
    public void Unknown_names_are_found() => Assert.Equal(
        ["gone-flag", "ETCD_GONE", "GoneType", "etcd_gone_total"],
        UnknownNames(
            "`--data-dir=x --gone-flag`, `ETCD_DATA_DIR`, `ETCD_GONE`, `RaftNode.GoneType`, OutsideText,"
            + " `etcd_gone_total`",
            ["data-dir", "RaftNode"]));

    private static IEnumerable<string> UnknownNames(string page, HashSet<string> known) =>
        from code in InlineCode().Matches(FencedBlock().Replace(page, ""))
        from match in CheckedName().Matches(code.Value)
        let name = match.Groups["name"].Value
        where !known.Contains(name) && !known.Contains(FlagOf(name))
        select name;

    /// <summary>Every flag has a variable, whose name does not appear in the code.</summary>
    private static string FlagOf(string name) => name.StartsWith("ETCD_", StringComparison.Ordinal)
        ? name["ETCD_".Length..].Replace('_', '-').ToLowerInvariant()
        : name;

    /// <summary>Returns the words of all code, scripts and configuration files, without C# comments.</summary>
    private static HashSet<string> KnownNames() =>
    [
        .. from path in Repository.Files()
           where !path.EndsWith(".md", StringComparison.Ordinal) && Path.GetFileName(path) != "PageNameTests.cs"
           where new FileInfo(path).Length < 500_000
           let text = $"{Path.GetFileName(path)} {Comment().Replace(File.ReadAllText(path), "")}"
           from word in Word().Matches(text)
           from name in word.Value.Split('-').Append(word.Value)
           select name,
    ];

    [GeneratedRegex(@"(?m)^\s*//.*")]
    private static partial Regex Comment();

    [GeneratedRegex(@"\w+(?:-\w+)*")]
    private static partial Regex Word();

    [GeneratedRegex(@"(?s)```.*?```")]
    private static partial Regex FencedBlock();

    [GeneratedRegex(@"`[^`]+`")]
    private static partial Regex InlineCode();

    /// <summary>Matches flags, variables, metrics and identifiers of several words, but not prefixes of them.</summary>
    [GeneratedRegex(
        @"(?<![\w-])(?:--(?<name>[a-z][a-z0-9-]+)|(?<name>(?:ETCD|ETCDNET|etcd|etcdnet)_\w+|I?(?:[A-Z][a-z0-9]+){2,}))"
        + @"(?![\w*{-]|\.\d)")]
    private static partial Regex CheckedName();
}
