using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Checks for patterns that are banned from the code.</summary>
public sealed partial class HygieneTests
{
    [Fact]
    public void No_todo_markers() => AssertNowhere(Promise(), "src");

    /// <summary>
    /// The pause between two polls is exempt, and so are simulated delays: network latency, a client's backoff and the
    /// length of a fault.
    /// </summary>
    [Fact]
    public void Tests_wait_for_conditions_and_not_for_time() =>
        AssertNowhere(Sleep(), "tests", except: ["Deadline.cs", "DelayingProxy.cs", "SimulatedDelay.cs"]);

    /// <summary>A timer paces a loop. One whose tick is awaited right after its creation is a sleep.</summary>
    [Fact]
    public void Tests_do_not_sleep_through_a_timer() => Assert.DoesNotContain(
        Repository.SourceFiles("tests"),
        static path => TimerSleep().IsMatch(string.Join('\n', Repository.Lines(path))));

    /// <summary>Use <c>CreateDirectoryWithParents</c>: .NET creates missing parents with mode 0755.</summary>
    [Fact]
    public void Directories_are_created_with_a_private_mode() =>
        AssertNowhere(CreateDirectory(), "src", except: "PortableDisk.cs");

    private static void AssertNowhere(Regex pattern, string folder, params string[] except)
    {
        IEnumerable<string> found =
            from path in Repository.SourceFiles(folder)
            where !except.Contains(Path.GetFileName(path))
            from line in Repository.Lines(path).Select(static (text, index) => (Text: text, Number: index + 1))
            where pattern.IsMatch(line.Text)
            select $"{path}:{line.Number}: {line.Text.Trim()}";
        Assert.Empty(found);
    }

    [GeneratedRegex(@"NotImplementedException|\bTODO\b|\bFIXME\b|\bHACK\b")]
    private static partial Regex Promise();

    [GeneratedRegex(@"Thread\.Sleep\(|Task\.Delay\(")]
    private static partial Regex Sleep();

    [GeneratedRegex(@"new PeriodicTimer\(.*\n\s*await \w+\.WaitForNextTickAsync\(")]
    private static partial Regex TimerSleep();

    [GeneratedRegex(@"\bDirectory\.CreateDirectory\(|\.CreateSubdirectory\(")]
    private static partial Regex CreateDirectory();
}
