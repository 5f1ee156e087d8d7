using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Checks the traits and jobs from which tests/run selects its tiers.</summary>
public sealed partial class TierTests
{
    private static readonly string[] s_processProjects =
        ["Cluster.Tests", "Conformance", "Containers.Tests", "Embedded.Tests", "Windows.Tests"];

    /// <summary>Each top-level folder of a project that starts servers stands for a feature.</summary>
    [Fact]
    public void The_default_tier_has_a_process_test_of_every_feature() => Assert.Empty(
        from project in s_processProjects
        from path in Repository.SourceFiles($"tests/EtcdNet.{project}")
        where path.EndsWith("Tests.cs")
        group path by string.Join('/', Path.GetDirectoryName(path)!.Split('/').Take(3)) into feature
        where !feature.SelectMany(TiersOf).Contains("default")
        select feature.Key);

    [Fact]
    public void Tests_name_only_known_tiers() => Assert.Equal(
        ["default", "release"], Repository.SourceFiles("tests").SelectMany(TiersOf).Distinct().Order());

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

    private static IEnumerable<string> TiersOf(string path) =>
        Repository.Lines(path).Select(static line => Tier().Match(line))
            .Where(static match => match.Success).Select(static match => match.Groups[1].Value);

    [GeneratedRegex("""^\s*\[Trait\("tier", "(.*)"\)\]""")]
    private static partial Regex Tier();

    [GeneratedRegex(@"(?m)^ *(?<extra>extra_)?job \S+ (?<project>\S+) \S+(?: +(?:(?<class>[A-Z][\w.]*\.)|\S+))*$")]
    private static partial Regex Job();
}
