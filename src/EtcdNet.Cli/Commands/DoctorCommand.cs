using EtcdNet.Cli.Client;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet doctor</c>.</summary>
internal static class DoctorCommand
{
    private const int SeverityWidth = 9;
    private const int CheckWidth = 20;
    private const int TextWidthMin = 30;

    public static Command Definition { get; } = new("doctor", "", """
        Checks a running EtcdNet or etcd cluster for problems and suggests fixes.
        It checks that the members share one history and agree on its data. It also checks quorum, progress, peer
        links, fault tolerance, alarms, latencies, clocks, leader changes, certificates, space, compaction, watchers,
        versions, backups, the audit and open access, and whether the members would start again from their current
        files. It changes no keys or settings.

        Exit codes:
          0  the essential checks ran, and no finding has the severity error
          1  at least one finding has the severity error, an essential check could not run, or the login failed
          2  invalid flags
        """,
    [
        .. ClientCommand.Flags(),
        Command.Flag("verbose", FlagKind.Bool, "false", "Also list every passed and skipped check, as JSON does."),
        Command.Flag("skip-hash", FlagKind.Bool, "false", "Do not compare hashes, which reads every member's store."),
        Command.Flag("hash-timeout", FlagKind.Duration, "1m", "Timeout of hashing a member's store."),
    ], RunAsync);

    /// <summary>Writes the problems in detail, the other checks on one line each, and a summary.</summary>
    public static void Print(IReadOnlyList<DoctorFinding> findings, TerminalStream output)
    {
        foreach (DoctorFinding finding in findings)
            Print(finding, output);
        output.WriteLine();
        PrintTotals(findings, output, hint: "");
    }

    /// <summary>Writes the problems in detail, the reasons why checks could not run, and a summary.</summary>
    public static void PrintBriefly(IReadOnlyList<DoctorFinding> findings, ClusterReport report, TerminalStream output)
    {
        foreach (DoctorFinding finding in findings)
        {
            if (finding.Severity is not (Finding.Ok or Finding.Skipped))
                Print(finding, output);
        }
        string[] gaps = [.. SkippedChecks.Summarize(findings, report)];
        foreach (string gap in gaps)
            WriteWrapped(output, [new Cell("SKIPPED".PadRight(SeverityWidth), Tone.Muted)], gap);
        if (gaps.Length > 0)
            output.WriteLine();
        PrintTotals(findings, output, hint: " Use --verbose to list all checks.");
    }

    /// <summary>Writes a problem in detail, and any other finding on one line.</summary>
    public static void Print(DoctorFinding finding, TerminalStream output)
    {
        var severity = new Cell(finding.Severity.ToUpperInvariant().PadRight(SeverityWidth), ToneOf(finding));
        if (finding.Severity is Finding.Ok or Finding.Skipped)
        {
            WriteWrapped(output, [severity, finding.Check.PadRight(CheckWidth)], finding.Measured);
            return;
        }
        output.WriteLine(severity, finding.Check);
        WriteWrapped(output, [Label("Found")], finding.Measured);
        WriteWrapped(output, [Label("Why")], finding.Why);
        WriteWrapped(output, [Label("Fix")], finding.Fix);
        // A command is never wrapped, so that it can be copied.
        if (finding.Command.Length > 0)
            output.WriteLine(Label("Run"), finding.Command);
        output.WriteLine();
    }

    private static async Task<int> RunAsync(CommandCall call)
    {
        TimeSpan? hashTimeout = call.Flags.Bool("skip-hash") ? null : call.Flags.Duration("hash-timeout");
        if (hashTimeout <= TimeSpan.Zero)
            throw new ConfigurationException("--hash-timeout must be positive", exitCode: 2);
        ClusterReport report = await ProbeCommand
            .MeasureAsync(call, Definition.Flags, options => ClusterProbe.ExamineAsync(options, hashTimeout))
            .ConfigureAwait(false);
        IReadOnlyList<DoctorFinding> findings = Doctor.Examine(report);
        if (ClientCommand.WantsJson(call))
        {
            JsonOutput.Write(call.Terminal.Output, new OverviewResponse
            {
                ClusterId = report.ClusterId,
                Members = { ClusterSummary.Of(report) },
                Findings = { findings },
            });
        }
        else if (call.Flags.Bool("verbose"))
        {
            Print(findings, call.Terminal.OutputStream);
        }
        else
        {
            PrintBriefly(findings, report, call.Terminal.OutputStream);
        }
        return findings.Any(static finding => finding.Severity == Finding.Error) ? 1 : 0;
    }

    private static void PrintTotals(IReadOnlyList<DoctorFinding> findings, TerminalStream output, string hint)
    {
        int Count(string name) => findings.Count(finding => finding.Severity == name);
        (int errors, int warnings, int notes) = (Count(Finding.Error), Count(Finding.Warning), Count(Finding.Info));
        output.WriteLine(
            new Cell(Wording.Count(errors, "error"), errors > 0 ? Tone.Error : Tone.Good),
            ", ",
            new Cell(Wording.Count(warnings, "warning"), warnings > 0 ? Tone.Warning : Tone.Good),
            $"{(notes > 0 ? ", " + Wording.Count(notes, "note") : "")}; ",
            $"{Wording.Count(Count(Finding.Ok), "check")} passed, {Count(Finding.Skipped)} skipped.{hint}");
    }

    private static Cell Label(string text) => new($"  {text}".PadRight(SeverityWidth), Tone.Muted);

    private static Tone ToneOf(DoctorFinding finding) => finding.Severity switch
    {
        Finding.Error => Tone.Error,
        Finding.Warning => Tone.Warning,
        Finding.Ok => Tone.Good,
        Finding.Skipped => Tone.Muted,
        _ => Tone.Normal,
    };

    /// <summary>Writes a text after a prefix. On a terminal, it wraps at spaces with a hanging indent.</summary>
    private static void WriteWrapped(TerminalStream output, Cell[] prefix, string text)
    {
        int indent = prefix.Sum(static cell => cell.Text.Length);
        int width = output.IsTerminal ? Math.Max(output.Width - indent, TextWidthMin) : int.MaxValue;
        while (text.Length > width && text.LastIndexOf(' ', width) is > 0 and var end)
        {
            output.WriteLine([.. prefix, text[..end]]);
            prefix = [new string(' ', indent)];
            text = text[(end + 1)..];
        }
        output.WriteLine([.. prefix, text]);
    }
}
