using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Checks that a test applies each fix that the doctor prints, and then sees the problem gone.</summary>
public sealed partial class DoctorFixTests
{
    [Fact]
    public void Every_problem_is_cured_by_a_test()
    {
        string[] problems = [.. Matches("src", Problem())];
        Assert.True(problems.All(static id => id.Length > 0), "The ID of a problem must be a string literal.");
        Assert.Equal(problems.Distinct(), problems);
        string[] cured = [.. Matches("tests/EtcdNet.Conformance", Cure()).SelectMany(static ids => ids.Split(' '))];
        Assert.Empty(cured.Except(problems));
        Assert.Empty(problems.Except(cured));
    }

    private static IEnumerable<string> Matches(string folder, Regex pattern) => Repository.SourceFiles(folder)
        .SelectMany(path => pattern.Matches(string.Join('\n', Repository.Lines(path))))
        .Select(static match => match.Groups[1].Value);

    [GeneratedRegex("""\bFinding\.Problem\(\s*(?:"([^"]+)")?""")]
    private static partial Regex Problem();

    [GeneratedRegex("""\.CureAsync\(\s*"([^"]+)["]""")]
    private static partial Regex Cure();
}
