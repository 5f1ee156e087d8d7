using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>
/// A delegate that decides something, such as a permission or a quota, must be required. With a default, the check
/// would be disabled whenever somebody forgets to set it.
/// </summary>
public sealed partial class DelegateTests
{
    [Fact]
    public void No_property_that_decides_has_a_default() => Assert.Empty(
        from path in Repository.SourceFiles("src")
        from line in Repository.Lines(path)
        where OptionalDecision().IsMatch(line)
        select $"{path}: {line.Trim()}");

    [Theory]
    [InlineData("internal Func<bool> IsJoining { get; init; } = static () => false;", true)]
    [InlineData("public Func<long, bool>? TryHold { get; set; }", true)]
    [InlineData("internal Func<CallContext, ValueTask> CheckQuota { get; init; }", true)]
    [InlineData("public Predicate<string> Allows { get; set; }", true)]
    [InlineData("public required Func<bool> IsCompacting { get; init; }", false)]
    [InlineData("internal Func<bool> RequiresVerification { get; }", false)]
    [InlineData("public Func<long> HeapLimit { get; init; }", false)]
    public void An_optional_decision_is_recognized(string line, bool isFound) =>
        Assert.Equal(isFound, OptionalDecision().IsMatch(line));

    [GeneratedRegex(@"(?<!required )\b(Predicate<.*|Func<(.*, )?(bool|Task|ValueTask))>\?? \w+ \{ get; .*(set|init);")]
    private static partial Regex OptionalDecision();
}
