using System.Text.RegularExpressions;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>Runs <c>etcdnet doctor</c> and <c>etcdnet status</c> with fixed connection flags.</summary>
internal sealed class DoctorClient(params string[] flags)
{
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(40);

    private static readonly Lazy<ServerTarget> s_etcdNet = new(static () => ServerTarget.EtcdNet);
    private static readonly Lazy<ServerTarget> s_etcd = new(static () => ServerTarget.Oracle);

    /// <summary>The servers that the commands support, as arguments of <see cref="Target"/>.</summary>
    public static TheoryData<string> Products => [.. Soak.Rows(["etcdnet"], "etcd")];

    public static ServerTarget Target(string product) => product == "etcd" ? s_etcd.Value : s_etcdNet.Value;

    /// <summary>Creates a client that knows only one member.</summary>
    public static DoctorClient Of(ServerProcess member, params string[] flags) =>
        new(["--endpoints", member.Endpoint, .. flags]);

    /// <summary>Waits until the doctor reports problems, applies their fix, and waits until they are gone.</summary>
    /// <param name="problems">The IDs of the problems, separated by spaces.</param>
    /// <param name="apply">Does what the fix says and runs its commands. By default, it only runs the commands.</param>
    public async Task CureAsync(string problems, Func<Fix, Task>? apply = null)
    {
        string[] ids = problems.Split(' ');
        OverviewResponse sick = await UntilAsync(
            overview => ids.All(id => overview.Findings.Any(finding => finding.Problem == id)));
        using var fix = new Fix(this, [.. ids.Select(id => sick.Findings.First(finding => finding.Problem == id))]);
        await (apply?.Invoke(fix) ?? fix.RunAsync());
        Assert.True(fix.HasRun, "The test must run the suggested commands.");
        await fix.Doctor.UntilAsync(fix.IsGone);
    }

    /// <summary>Runs a command without checking its exit code.</summary>
    public Task<CommandResult> RunAsync(params string[] arguments) =>
        Command.RunAsync(s_etcdNet.Value.Binary, [.. arguments, .. flags]);

    /// <summary>Runs the doctor once, and checks that its exit code and its findings are consistent.</summary>
    public async Task<OverviewResponse> ExamineAsync()
    {
        CommandResult result = await RunAsync("doctor", "-w", "json");
        Assert.True(result.Lines.Length == 1, result.Error + result.Output);
        var overview = JsonParser.Default.Parse<OverviewResponse>(result.Output);
        Assert.Equal(overview.Findings.Any(static finding => finding.Severity == "error") ? 1 : 0, result.ExitCode);
        Assert.All(
            overview.Findings.Where(static finding => finding.Severity is not ("ok" or "skipped")),
            static finding => Assert.All([finding.Measured, finding.Why, finding.Fix], HasText));
        // The members of these tests are not services.
        Assert.All(overview.Findings, static finding => Assert.DoesNotMatch("systemctl|journalctl -u", $"{finding}"));
        return overview;

        static void HasText(string text) => Assert.NotEqual("", text);
    }

    /// <summary>Runs the doctor until its output meets a condition.</summary>
    public Task<OverviewResponse> UntilAsync(Func<OverviewResponse, bool> condition) => Deadline.UntilAsync(
        ExamineAsync, condition, Limit, static seen => $"other findings than\n{string.Join('\n', seen.Findings)}");

    /// <summary>Waits until the most severe finding of a check has a severity and contains a text.</summary>
    public async Task<DoctorFinding> UntilAsync(string check, string severity, string measured = "")
    {
        OverviewResponse overview = await UntilAsync(overview => overview.Of(check) is var finding
            && finding.Severity == severity && finding.Measured.Contains(measured, StringComparison.Ordinal));
        return overview.Of(check);
    }

    /// <summary>Waits until the cluster has a leader and no finding is an error, so the exit code is 0.</summary>
    public Task<OverviewResponse> UntilHealthyAsync() => UntilAsync(static overview =>
        overview.Members.Any(static member => member.Role == "leader")
        && overview.Findings.All(static finding => finding.Severity != "error"));

    /// <summary>Runs a command until it succeeds and a line of its output matches a pattern.</summary>
    public Task<CommandResult> UntilLineAsync(string command, string pattern) => Deadline.UntilAsync(
        () => RunAsync(command),
        result => result.ExitCode == 0 && Array.Exists(result.Lines, line => Regex.IsMatch(line, pattern)),
        Limit,
        result => $"exit code 0 and a line that matches {pattern}: {result}");
}

/// <summary>Looks up findings.</summary>
internal static class OverviewExtensions
{
    /// <summary>Returns the most severe finding of a check.</summary>
    public static DoctorFinding Of(this OverviewResponse overview, string check) =>
        overview.Findings.First(finding => finding.Check == check);
}
