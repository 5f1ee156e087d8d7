using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Checks the traits and jobs from which tests/run selects its tiers.</summary>
public sealed partial class TierTests
{
    /// <summary>The trait has no effect in other projects, and each further test makes the tier slower.</summary>
    [Fact]
    public void The_default_tier_has_a_failover_a_rolling_restart_and_a_scrape() => Assert.Equal(
        [
            "tests/EtcdNet.Cluster.Tests/Faults/FailoverTests.cs",
            "tests/EtcdNet.Cluster.Tests/Faults/RollingRestartTests.cs",
            "tests/EtcdNet.Cluster.Tests/Observing/DashboardTests.cs",
        ],
        FilesWith("tier", "default").Order());

    [Fact]
    public void Tests_name_only_known_tiers() => Assert.Equal(
        ["default", "full", "release"],
        Repository.SourceFiles("tests").SelectMany(static path => ValuesOf("tier", path)).Distinct().Order());

    /// <summary>Without such a job, tests/run would omit a project's tests without a failure.</summary>
    [Fact]
    public void Every_project_has_one_job_for_its_remaining_tests() => Assert.Equal(
        Directory.GetDirectories(Path.Combine(Repository.Root, "tests"), "*.Tests").Select(Path.GetFileName)
            .Append("EtcdNet.Conformance").Order(),
        Jobs().Where(static job => !job.Groups["extra"].Success && !job.Groups["class"].Success)
            .Select(static job => $"EtcdNet.{job.Groups["project"]}").Order());

    [Fact]
    public void Jobs_name_existing_folders_and_classes() => Assert.Empty(
        from job in Jobs()
        from name in job.Groups["class"].Captures
        let path = Path.Combine(
            Repository.Root, "tests", $"EtcdNet.{job.Groups["project"]}", name.Value.Replace('.', '/').TrimEnd('/'))
        where !Directory.Exists(path) && !File.Exists(path + ".cs")
        select path);

    private static MatchCollection Jobs() =>
        Job().Matches(string.Join('\n', Repository.Lines("tests/jobs.sh")).Replace("\\\n", ""));

    private static IEnumerable<string> FilesWith(string trait, string value) =>
        Repository.SourceFiles("tests").Where(path => ValuesOf(trait, path).Contains(value));

    private static IEnumerable<string> ValuesOf(string trait, string path) =>
        Repository.Lines(path).Select(static line => Trait().Match(line))
            .Where(match => match.Groups[1].Value == trait).Select(static match => match.Groups[2].Value);

    [GeneratedRegex("""^\s*\[Trait\("(\w+)", "(.*)"\)\]""")]
    private static partial Regex Trait();

    [GeneratedRegex(@"(?m)^ *(?<extra>extra_)?job \S+ (?<project>\S+) \S+(?: +(?:(?<class>[A-Z][\w.]*\.)|\S+))*$")]
    private static partial Regex Job();
}
