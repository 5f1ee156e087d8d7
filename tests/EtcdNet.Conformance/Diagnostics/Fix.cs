using System.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The findings that a test is about to fix, and the commands that the doctor printed for them.</summary>
internal sealed class Fix(DoctorClient doctor, DoctorFinding[] findings) : IDisposable
{
    // These programs would act on the test machine, or may be missing. The test performs their part on its members.
    private const string HostPrograms = "journalctl() { :; }; timedatectl() { :; }; iostat() { :; }";

    private readonly TempDirectory _directory = new();

    /// <summary>The doctor that must see the problems gone. A fix may call for other flags.</summary>
    public DoctorClient Doctor { get; set; } = doctor;

    /// <summary>The most severe finding.</summary>
    public DoctorFinding Finding => findings[0];

    /// <summary>The standard input of the commands.</summary>
    public string? Input { get; set; }

    /// <summary>Whether <see cref="RunAsync"/> was called.</summary>
    public bool HasRun { get; private set; }

    /// <summary>The server variables that the last command exported.</summary>
    public Dictionary<string, string> Exported { get; private set; } = [];

    /// <summary>Returns the path of a file in the commands' working directory.</summary>
    public string At(string name) => _directory.At(name);

    /// <summary>
    /// Runs each command as printed, until it succeeds. A membership change may be rejected at first, and one that
    /// timed out may still be applied, so it also counts as done when its problem is gone.
    /// </summary>
    /// <param name="values">The values of the placeholders, such as <c>FILE</c>.</param>
    public async Task RunAsync(params (string Placeholder, string Value)[] values)
    {
        HasRun = true;
        string path = string.Join(':', Path.GetDirectoryName(DoctorClient.Target("etcdnet").Binary),
            Environment.GetEnvironmentVariable("PATH"));
        foreach (DoctorFinding finding in findings.Where(static each => each.Command.Length > 0)
            .DistinctBy(static finding => finding.Command))
        {
            string command = values.Aggregate(finding.Command,
                static (text, pair) => text.Replace(pair.Placeholder, pair.Value, StringComparison.Ordinal));
            Assert.DoesNotContain("etcdctl ", $"{finding.Fix} {finding.Command}", StringComparison.Ordinal);
            string[] arguments = ["-c", $"{HostPrograms}; cd \"$0\" && {command} && env > env", _directory.Path];
            var environment = new Dictionary<string, string> { ["PATH"] = path };
            bool changesMembers = command.Contains(" member ", StringComparison.Ordinal)
                && !command.Contains(" member list ", StringComparison.Ordinal);
            for (var watch = Stopwatch.StartNew(); ;)
            {
                CommandResult result = await Command.RunAsync("sh", arguments, Input, environment);
                // Without the server's other flags, a valid configuration still causes warnings.
                bool isValid = result.ExitCode == 3 && command.Contains(" config check ", StringComparison.Ordinal);
                if (result.ExitCode == 0 || isValid || (changesMembers && IsGone(await Doctor.ExamineAsync())))
                    break;
                Assert.True(watch.Elapsed < DoctorClient.Limit, $"{command}: {result.Error}{result.Output}");
                await SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(500));
            }
        }
        Exported = (File.Exists(At("env")) ? await File.ReadAllLinesAsync(At("env")) : [])
            .Where(static line => line.StartsWith("ETCD_", StringComparison.Ordinal))
            .Select(static line => line.Split('=', 2)).ToDictionary(static pair => pair[0], static pair => pair[1]);
    }

    /// <summary>Whether the cluster works and has none of the problems.</summary>
    public bool IsGone(OverviewResponse overview) => overview.Of("quorum").Severity == "ok"
        && !overview.Findings.Any(now => Array.Exists(findings, old => old.Problem == now.Problem));

    /// <inheritdoc/>
    public void Dispose() => _directory.Dispose();
}
