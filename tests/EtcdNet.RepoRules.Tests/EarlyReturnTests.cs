using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>
/// Checks that no test passes by returning early: a test that cannot run must be skipped. The check relies on the
/// indentation that the formatter enforces.
/// </summary>
public sealed partial class EarlyReturnTests
{
    [Fact]
    public void No_test_returns_early()
    {
        string found = string.Join('\n', Repository.SourceFiles("tests")
            .SelectMany(static path => Find(Repository.Lines(path)).Select(line => $"{path}:{line + 1}")));
        Assert.True(found.Length == 0, $"Use Require or Assert.Skip instead of returning early:\n{found}");
    }

    [Theory]
    [InlineData("[Fact]|void T()|{| if (x)|  return; // why|}", 1)]
    [InlineData("[Fact]|Task T()|{| if (x) return Task.CompletedTask;|}", 1)]
    [InlineData("[Theory]|[InlineData(1)]|void T(| int x)|{| try|  F();| catch| {|  return;| }|}", 1)]
    [InlineData("void Helper()|{| if (!Environment.IsPrivilegedProcess)|  return;|}", 1)]
    [InlineData("[Fact]|void T()|{| Run(() =>| {|  if (x)|   return;| });|}", 0)]
    [InlineData("[Fact]|void T() => Helper();||void Helper()|{| if (x)|  return;|}", 0)]
    public void Only_returns_that_can_hide_a_test_are_found(string code, int count) =>
        Assert.Equal(count, Find(code.Split('|')).Count());

    private static IEnumerable<int> Find(string[] lines) =>
        Enumerable.Range(0, lines.Length).Where(line => Return().IsMatch(lines[line]) && HidesTest(lines, line));

    /// <summary>Returns whether a return statement ends a test method, or depends on the environment.</summary>
    private static bool HidesTest(string[] lines, int line)
    {
        do
        {
            if (EnvironmentCheck().IsMatch(lines[line]))
                return true;
            int depth = Depth(lines[line]);
            int outer = Array.FindLastIndex(lines, line, text => text.Length > 0 && Depth(text) < depth);
            if (outer < 0)
                return false;
            depth = Depth(lines[outer]);
            line = Array.FindLastIndex(lines, outer, text => Depth(text) <= depth && text.Trim() is not ("" or "{"));
        }
        while (ControlStatement().IsMatch(lines[line]));

        return lines[..line].Reverse()
            .TakeWhile(static text => text.Trim() is not ("" or "{"))
            .Any(TestAttribute().IsMatch);
    }

    private static int Depth(string line) => line.Length - line.TrimStart().Length;

    [GeneratedRegex(@"^\s*(if \(.*\) )?return( Task\.CompletedTask)?;")]
    private static partial Regex Return();

    [GeneratedRegex(@"^\s*(await )?(if|else|for|foreach|while|do|try|catch|switch|case|default|lock|using(?= \())\b")]
    private static partial Regex ControlStatement();

    [GeneratedRegex(@"\bif \(.*(ServerTarget\.|IsPrivilegedProcess|OperatingSystem\.Is|GetEnvironmentVariable)")]
    private static partial Regex EnvironmentCheck();

    [GeneratedRegex(@"^\s*\[\w*(Fact|Theory)\b")]
    private static partial Regex TestAttribute();
}
